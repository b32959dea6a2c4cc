# One binary, which the tests run on fixed seeds. `sim --seed N --trace` prints what happens in a seed.
# The program below uses its objects, so that they are compiled once; only main.c differs.
sim_main = files('main.c')
sim_sources = []
foreach folder, names : {
  'world': ['clock', 'disk', 'disk_damage', 'distance', 'faults', 'host', 'host_life', 'host_serve',
    'mutant', 'net', 'pipe', 'profile', 'queue', 'racing', 'restored', 'server', 'snapshot', 'unreached',
    'rollback', 'tiny_limits', 'work', 'world', 'wrong_state'],
  'gray': ['bounds', 'bystander', 'faults', 'neighbour'],
  'fleet': ['fleet'],
  'capacity': ['apps', 'checks'],
  'claims': ['checks', 'claims'],
  'lines': ['apps', 'checks'],
  'members': ['member_calls', 'members', 'operator', 'replace', 'transfers'],
  'apps': ['app', 'app_calls', 'app_life', 'app_multi', 'app_multi_done', 'cacher', 'client',
    'client_calls', 'guarded_writes', 'locker', 'pruner', 'reaper', 'visitors', 'watcher'],
  'gateways': ['answers', 'client', 'connection', 'gateway', 'guarded',
    'guests', 'jute', 'neighbours', 'past', 'requests'],
  'checks': ['app_check', 'app_history', 'app_judge', 'app_order', 'cache_check', 'cache_waits',
    'checker', 'checker_circles', 'checker_clock', 'checker_ends', 'checker_horizon',
    'checker_memory', 'checker_model', 'checker_multi', 'checker_past', 'locker_check', 'watcher_check',
    'watcher_numbers'],
  'scenario': ['scenario', 'scenario_app', 'scenario_cache', 'scenario_host', 'scenario_members',
    'scenario_slow', 'scenario_watch', 'scenario_words'],
}
  foreach name : names
    sim_sources += files(folder / name + '.c')
  endforeach
endforeach
# The applications' own parts of the cache and of claims have planted bugs, like the libraries. So has
# the one pure file of the store that the simulator uses.
sim_driver = files('apps/cache_copies.c', 'claims/jobs.c', '../../daemon/store/backup/successor.c')
sim_deps = [base_dep, engine_dep, race_dep, session_dep, zookeeper_dep, lin_dep]
sim_exe = executable('sim', sim_main, sim_sources, sim_driver,
  include_directories: [lib_inc, daemon_inc], dependencies: sim_deps)

# The same program with planted bugs (mutants.txt): copies of the sources replace those of the
# libraries. Never installed.
mutate = find_program('mutate')
mutant_table = files('mutants.txt')
mutant_files = run_command(mutate, mutant_table, check: true).stdout().strip().split('\n')
mutant_copies = []
mutant_inputs = []
foreach path : mutant_files
  mutant_copies += path.replace('/', '__')
  mutant_inputs += meson.project_source_root() / path
endforeach
mutated = custom_target('mutated', output: mutant_copies + ['mutants_planted.c'],
  input: mutant_table, depend_files: mutant_inputs,
  command: [mutate, '@INPUT@', meson.project_source_root(), '@OUTDIR@', mutant_files])
sim_mutants_exe = executable('sim-mutants', mutated, sim_main,
  objects: sim_exe.extract_objects(sim_sources),
  include_directories: [lib_inc, daemon_inc, include_directories('../../daemon/paxos', '../../daemon/engine')],
  implicit_include_directories: true, dependencies: sim_deps, c_args: '-DSIM_MUTANTS')

test('sim-chaos', sim_exe, args: ['--seeds', sanitized ? '1..10' : '1..40', '--profile', 'chaos'],
  suite: ['sim', 'slow'], timeout: 300)
test('sim-crowd', sim_exe, args: ['--seeds', sanitized ? '1..1' : '1..4', '--profile', 'crowd'],
  suite: ['sim', 'slow', 'nightly'], timeout: 600, priority: 1)
foreach profile : ['bare', 'replace', 'calm', 'crash', 'lossy', 'liar', 'power', 'rot', 'busy', 'wild', 'failover',
    'partial', 'spoilt', 'unreached', 'sessions', 'transfer', 'gateways', 'guests', 'stale',
    'limits', 'restore-twice']
  test('sim-' + profile, sim_exe, args: ['--seeds', sanitized ? '1..4' : '1..8', '--profile', profile],
    suite: 'sim', timeout: 120)
endforeach

test('sim-keys', sim_exe, args: ['--seeds', sanitized ? '1..3' : '1..12', '--profile', 'keys'],
  suite: ['sim', 'slow'], timeout: 240)

# In this run, a restarted replica becomes a candidate before it has measured the round trip.
test('sim-early-candidate', sim_exe, suite: 'sim', timeout: 240,
  args: ['--profile', 'guests', '--seed', '6235', '--replicas', '3', '--spares', '0',
    '--clients', '1', '--distance', '200'])

test('sim-deaths', sim_exe, args: ['--seeds', sanitized ? '1..2' : '1..8', '--profile', 'deaths'],
  suite: ['sim', 'slow'], timeout: 240)

foreach profile : ['claims', 'claims-chaos']
  test('sim-' + profile, sim_exe, suite: 'sim', timeout: 240,
    args: ['--profile', profile, '--seeds', sanitized ? '1..2' : '1..10'])
endforeach
# In this run, one lock has a steady stream of abandoned claims while other claims are overdue.
test('sim-claims-skips', sim_exe, suite: 'sim', timeout: 240,
  args: ['--profile', 'claims', '--seed', '2233', '--until', '300s', '--replicas', '3',
    '--spares', '0', '--clients', '2', '--distance', '300'])

lines = ['--profile', 'lines', '--replicas', '3', '--spares', '0', '--clients', '10']
test('sim-lines', sim_exe, args: lines + ['--seeds', sanitized ? '1..2' : '1..6'], suite: 'sim',
  timeout: 120)

test('sim-restore', sim_exe, suite: 'sim', timeout: 120,
  args: ['--profile', 'restore', '--seeds', sanitized ? '1..2' : '1..8'])
test('sim-restore-aged', sim_exe, suite: 'sim', timeout: 120,
  args: ['--profile', 'restore-aged', '--seeds', sanitized ? '1..1' : '1..3'])

# Gray faults last long, so these runs do too.
gray = ['--profile', 'gray', '--until', '300s']
test('sim-gray', sim_exe, args: gray + ['--seeds', sanitized ? '1..2' : '1..8'], suite: ['sim', 'slow'],
  timeout: 300)
test('sim-gray-chaos', sim_exe, args: ['--seeds', sanitized ? '1..2' : '1..8', '--profile', 'gray-chaos'],
  suite: 'sim', timeout: 120)

foreach profile, seeds : {'fleet': '1..2', 'fleet-restart': '1..1', 'fleet-outage': '1..1',
    'fleet-late': '1..1', 'fleet-dropped': '1..2', 'starved': '1..8'}
  if not sanitized or profile == 'starved'
    test('sim-' + profile, sim_exe, suite: ['sim', 'slow'], timeout: 600,
      args: ['--profile', profile, '--seeds', seeds, '--until', '90s'])
  endif
endforeach

test('sim-capacity', sim_exe, args: ['--seeds', sanitized ? '1..2' : '1..6', '--profile', 'capacity'],
  suite: ['sim', 'slow'], timeout: 240)

# Every commit gets new seeds.
if not sanitized
  test('sim-new-seeds', find_program('soak'), args: sim_exe, suite: ['sim', 'slow', 'nightly'],
    timeout: 3000, priority: 1)
  test('sim-new-seeds-long', find_program('soak'),
    args: [sim_exe, '--rounds', '6', '--jobs', '2'], suite: ['sim', release_soak], timeout: 14400)
endif

# Checks that scripts give the recorded story.
scenarios = find_program('scenarios/run')
test('sim-scenarios', scenarios, args: [sim_exe], suite: ['sim', 'slow'], timeout: 120)

# Two members are replaced at once. The faults must leave a majority of those that stay.
test('sim-two-replacements', sim_exe, suite: 'sim', timeout: 120,
  args: ['--seed', '633300555', '--profile', 'rot'])
# Heartbeats of a master that is gone arrive for seconds after the faults have stopped.
test('sim-late-heartbeats', sim_exe, suite: 'sim', timeout: 120,
  args: ['--seed', '84000880', '--profile', 'lossy'])
# Such messages delay the election until shortly before the end, in a cell whose members change.
test('sim-late-election', sim_exe, suite: 'sim', timeout: 120,
  args: ['--seed', '964565832', '--profile', 'lossy'])
# One follower loses large messages while the other catches up on a slow disk.
test('sim-no-prompt-quorum', sim_exe, suite: 'sim', timeout: 120,
  args: ['--seed', '687420153', '--profile', 'gray', '--until', '300s', '--replicas', '3',
    '--clients', '2'])
# CreateSession is answered after its lease, and then the time for connecting runs out.
test('sim-late-session', sim_exe, suite: 'sim', timeout: 120,
  args: ['--seed', '1312', '--profile', 'claims-chaos', '--until', '300s', '--replicas', '3',
    '--spares', '0', '--clients', '2'])
# Three replicas have torn writes, and wait for one that stays down for nine seconds.
test('sim-torn-majority', sim_exe, suite: 'sim', timeout: 120,
  args: ['--seed', '575901423', '--profile', 'spoilt'])
# A disk goes back in time, and loses nothing that its replica has acknowledged.
test('sim-harmless-rollback', sim_exe, suite: 'sim', timeout: 120,
  args: ['--seed', '452200966', '--profile', 'liar'])
# A disk goes back in time, and loses only answers that arrived too late to count.
test('sim-unheard-rollback', sim_exe, suite: 'sim', timeout: 120,
  args: ['--seed', '471101007', '--profile', 'liar'])
# A grant waits for the disk until its master has resigned, and follows another.
test('sim-outdated-grant', sim_exe, suite: 'sim', timeout: 120,
  args: ['--seed', '906981', '--profile', 'chaos'])
# A ping is answered while a later one is still on its way to the gateway.
test('sim-two-pings', sim_exe, suite: 'sim', timeout: 120,
  args: ['--seed', '912011', '--profile', 'gateways'])
# A client with a short timeout pings while its gateway recovers from a gap in the change feed.
test('sim-ping-in-a-gap', sim_exe, suite: 'sim', timeout: 120,
  args: ['--seed', '716269', '--profile', 'gateways'])
# The master's lease lapses for 65 ms between the arrivals of two waiters.
test('sim-lapse-in-line', sim_exe, suite: 'sim', timeout: 240,
  args: ['--seed', '796563716986', '--profile', 'lines', '--replicas', '3', '--spares', '0',
    '--clients', '10'])
test('sim-neighbours', sim_exe, suite: ['sim', 'slow'], timeout: 240,
  args: ['--seeds', sanitized ? '1..2' : '1..10', '--profile', 'neighbours'])
# A distant master cannot keep up with its gateways, and must starve nobody.
test('sim-overload', sim_exe, suite: ['sim', 'slow'], timeout: 240,
  args: ['--seeds', sanitized ? '1..2' : '1..8', '--profile', 'overload', '--distance', '200'])
test('sim-rollback', sim_exe, suite: ['sim', 'slow'], timeout: 240,
  args: ['--seeds', sanitized ? '1..4' : '1..16', '--profile', 'rollback'])
# Checks that the same seed gives the same run.
test('sim-replay', find_program(meson.current_source_dir() / 'replay'), args: [sim_exe],
  suite: ['sim', 'slow'], timeout: 240)
# Checks that planted bugs are detected: all of them in the release gate, and the cheaper ones in CI.
# Selecting by profile or `scenarios` omits the rows with `then`.
# The timeouts leave room to search for detections that a change has moved to other seeds.
if not sanitized
  test('sim-mutants-some', find_program('mutants'), suite: ['sim', 'slow'], timeout: 900,
    args: [sim_mutants_exe, 'scenarios', 'bare', 'claims', 'lines', 'restore', 'fleet-dropped',
      'stale', 'limits', 'restore-twice', 'restore-aged'])
  test('sim-mutants', find_program('mutants'), args: [sim_mutants_exe],
    suite: ['sim', 'slow', 'nightly'], timeout: 3000, priority: 1)
endif

subdir('init')
