# Rules of the protocol, checked on a model before they are built: all states within small bounds.
small_model = ['model', 'soak-consensus']
large_model = ['model', 'soak-models']

everybody = executable('everybody', 'everybody.c', 'search.c')
test('model-everybody', everybody, args: ['ballots=2', 'cuts=1'], suite: small_model, timeout: 120)
test('model-everybody-more', everybody, args: ['ballots=2', 'cuts=2'], suite: large_model,
  timeout: 1200)
# Without each part of the rule there is a story that goes wrong.
foreach without : ['rounds=1', 'promises=0', 'proposed=0', 'missing=1']
  test('model-everybody-' + without, everybody, args: ['ballots=2', 'cuts=1', without],
    suite: small_model, timeout: 120, should_fail: true)
endforeach

verdict_model = executable('verdict', 'verdict.c', 'search.c')
test('model-verdict', verdict_model, suite: small_model, timeout: 120)
test('model-verdict-forgets', verdict_model, args: ['acceptors=3', 'forgets=2'], suite: small_model,
  timeout: 120)
foreach without : ['waits=0', 'ballot=0', 'resigns=0']
  test('model-verdict-' + without, find_program('sh'),
    args: ['-c', '"$0" "$@"; test $? -eq 1', verdict_model, without], suite: small_model, timeout: 120)
endforeach

watch_model = executable('watch', 'watch.c')
test('model-watch', watch_model, suite: small_model, timeout: 120)
# The model ends with 1 only for a story: a search that does not fit into its memory ends with 2.
foreach without : ['applied=0', 'resume=0', 'failover=0', 'failover=2', 'full=0', 'started=0',
    'answered=0', 'behind=0', 'until=0', 'epoch=0', 'before=0']
  test('model-watch-' + without, find_program('sh'),
    args: ['-c', '"$0" "$@"; test $? -eq 1', watch_model, without], suite: small_model, timeout: 120)
endforeach

order_model = executable('order', 'order.c', 'search.c')
test('model-order', order_model, suite: small_model, timeout: 120)
foreach without : ['gate=0', 'shut=0', 'chain=0', 'drain=0']
  test('model-order-' + without, find_program('sh'),
    args: ['-c', '"$0" "$@"; test $? -eq 1', order_model, without], suite: small_model, timeout: 120)
endforeach

moves_model = executable('moves', 'moves.c', 'search.c')
test('model-moves', moves_model, suite: small_model, timeout: 120)
foreach without : ['highest=0', 'deducts=0']
  test('model-moves-' + without, find_program('sh'),
    args: ['-c', '"$0" "$@"; test $? -eq 1', moves_model, without], suite: small_model, timeout: 120)
endforeach

stall_model = executable('stall', 'stall.c', 'search.c')
test('model-stall', stall_model, suite: small_model, timeout: 120)
foreach without : ['leaves=0', 'backs=0', 'oldest=0', 'doubles=0', 'disks=0', 'quorum=0']
  test('model-stall-' + without, find_program('sh'),
    args: ['-c', '"$0" "$@"; test $? -eq 1', stall_model, without], suite: small_model, timeout: 120)
endforeach

slots_model = executable('slots', 'slots.c', 'search.c')
test('model-slots', slots_model, suite: small_model, timeout: 120)
foreach without : ['closes=0', 'counts=0', 'rereads=0', 'waits=0', 'guards=0']
  test('model-slots-' + without, find_program('sh'),
    args: ['-c', '"$0" "$@"; test $? -eq 1', slots_model, without], suite: small_model, timeout: 120)
endforeach

foreach name, rules : {'rollback': ['marks', 'ends', 'every', 'leased', 'checked'],
    'offers': ['hints', 'distinct', 'expires', 'releases', 'ages', 'gathers', 'yields'],
    'prune': ['handles', 'pending', 'defers', 'since', 'older', 'bound'],
    'claim_calls': ['fresh', 'named', 'fenced', 'repeats', 'leaves'],
    'claim_stamps': ['compares', 'bound', 'floors', 'early', 'streams', 'passes', 'alone',
      'yields', 'repeats', 'turns', 'bars', 'inherits'],
    'claim_deletion': ['proves', 'remembers', 'releases', 'revocations', 'stays'],
    'claim_absence': ['continues', 'rechecks', 'recalls', 'expects', 'returns', 'inherits'],
    'claim_queue': ['skips', 'spares', 'rechecks', 'compares', 'numbered'],
    'reap': ['empties', 'inherits', 'leases', 'compares', 'removes', 'confirms', 'proves',
      'delays', 'nonces', 'insists'],
    'barrier': ['inherits', 'records', 'skips', 'deletes', 'keeps'],
    'open_lock': ['logged', 'checked', 'defers', 'resends', 'unused'],
    'shard_gate': ['calls', 'delays', 'holds', 'answers', 'returns', 'limits', 'outlasts'],
    'shard_handover': ['keeps', 'earlier', 'yields', 'announces', 'stays', 'returns'],
    'resync': ['holds', 'earliest', 'absence', 'parent'],
    'member_list': ['repeats', 'resets', 'recomputes'],
    'horizon': ['leased', 'echoes', 'margin', 'fresh', 'boots', 'applies'],
    'restore_wait': ['bars', 'stored', 'continues', 'slows', 'compares', 'logs', 'repeats',
      'grants'],
    'placement': ['leaves', 'prompt', 'counts', 'shares', 'recovers'],
    'stop': ['fresh', 'claims', 'yields', 'ordered'],
    'lease': ['stored', 'expired', 'inherits', 'forgets', 'echoes', 'renews', 'vetted'],
    'clocks': ['distrusts', 'waits', 'copies', 'inherits']}
  model = executable(name, name + '.c', 'search.c')
  test('model-' + name, model, args: ['millions=1'], suite: small_model, timeout: 120)
  if name == 'stop'
    test('model-stop-five', model, args: ['millions=4', 'replicas=5', 'askable=3'],
      suite: large_model, timeout: 600)
  endif
  foreach rule : rules
    test('model-' + name + '-' + rule + '=0', find_program('sh'),
      args: ['-c', '"$0" "$@"; test $? -eq 1', model, 'millions=1', rule + '=0'],
      suite: small_model, timeout: 120)
  endforeach
endforeach

guests_model = executable('guests', 'guests.c', 'search.c')
test('model-guests-leases', guests_model, args: ['writes=0'], suite: small_model, timeout: 120)
test('model-guests-order', guests_model, args: ['timed=0', 'connections=3', 'writes=3', 'visits=4'],
  suite: small_model, timeout: 120)
test('model-guests-silence', guests_model, args: ['writes=0', 'connections=1', 'silence=1'],
  suite: small_model, timeout: 120)
test('model-guests-both', guests_model, suite: large_model, timeout: 1200)
foreach bound, rules : {
    'timed=0': ['ordinal', 'next', 'uses', 'latest', 'fresh', 'visit', 'waits'],
    'writes=0': ['slack', 'ending', 'bound', 'whole', 'leased', 'renews', 'greets', 'sent', 'keeps',
      'holds', 'margin', 'dated', 'grows'],
    'silence=1': ['capped']}
  foreach rule : rules
    test('model-guests-' + rule + '=0', find_program('sh'),
      args: ['-c', '"$0" "$@"; test $? -eq 1', guests_model, 'millions=1', bound, rule + '=0'],
      suite: small_model, timeout: 120)
  endforeach
endforeach

init_model = executable('init', 'init.c', 'search.c')
foreach name, bounds : {'equal': [], 'loss': ['replicas=2', 'size=2', 'losses=1'], 'overlap': ['size=2'],
    'restore': ['restore=1', 'replicas=2', 'size=2']}
  test('model-init-' + name, init_model, args: bounds, suite: small_model, timeout: 120)
endforeach
foreach name, bounds : {'loss': ['losses=1'], 'overlap': ['replicas=4'], 'both': ['size=2', 'losses=1'],
    'restore': ['restore=1'], 'restore-loss': ['restore=1', 'replicas=2', 'size=2', 'losses=1']}
  test('model-init-more-' + name, init_model, args: bounds, suite: large_model, timeout: 1200)
endforeach
foreach without : ['ordered=0', 'adopts=0', 'all=0', 'member=0', 'again=0', 'named=0 losses=1',
    'forever=0', 'durable=0', 'matches=0 losses=1', 'same=0 size=2', 'creates=0',
    'deletes=0 losses=1', 'cleans=0 losses=1', 'staged=0 restore=1 replicas=2 size=2',
    'keeps=0 restore=1 replicas=2 size=2']
  test('model-init-' + without.split()[0], find_program('sh'),
    args: ['-c', '"$0" "$@"; test $? -eq 1', init_model, without.split()], suite: small_model, timeout: 120)
endforeach

# The models of the cache and of membership; cache.md and membership.md have their rules. They are
# the only C++ of the project, and are optional except in strict builds such as CI's.
# GCC cannot see that their bounds keep each index within its array.
has_cpp = add_languages('cpp', native: false, required: get_option('werror'))
foreach name : has_cpp ? ['cache', 'membership'] : []
  model = executable(name, name + '.cpp',
    cpp_args: meson.get_compiler('cpp').get_supported_arguments('-Wno-stringop-overflow'),
    override_options: ['cpp_std=c++17'])
  searches = find_program(meson.current_source_dir() / name + '.sh')
  test('model-' + name, searches, args: [model, 'quick'], suite: small_model, timeout: 120)
  # A search takes up to 4 GiB, so no other test runs beside it.
  test('model-' + name + '-all', searches, args: [model, 'all'], suite: large_model,
    timeout: 3600, is_parallel: false)
endforeach
