# Rules of the protocol, checked on a model before they are built: all states within small bounds.
everybody = executable('everybody', 'everybody.c')
test('model-everybody', everybody, args: ['ballots=2', 'cuts=1'], suite: 'sim', timeout: 120)
test('model-everybody-more', everybody, args: ['ballots=2', 'cuts=2'], suite: ['sim', 'nightly'],
  timeout: 1200)
# Without each part of the rule there is a story that goes wrong.
foreach without : ['rounds=1', 'promises=0', 'proposed=0', 'missing=1']
  test('model-everybody-' + without, everybody, args: ['ballots=2', 'cuts=1', without],
    suite: 'sim', timeout: 120, should_fail: true)
endforeach

watch_model = executable('watch', 'watch.c')
test('model-watch', watch_model, suite: 'sim', timeout: 120)
# The model ends with 1 only for a story: a search that does not fit into its memory ends with 2.
foreach without : ['applied=0', 'resume=0', 'failover=0', 'failover=2', 'full=0', 'started=0',
    'answered=0', 'behind=0', 'until=0', 'epoch=0', 'before=0']
  test('model-watch-' + without, find_program('sh'),
    args: ['-c', '"$0" "$@"; test $? -eq 1', watch_model, without], suite: 'sim', timeout: 120)
endforeach
