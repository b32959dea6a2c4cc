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
    'checker_memory', 'checker_model', 'checker_multi', 'checker_past', 'convergence', 'locker_check',
    'progress', 'watcher_check', 'watcher_numbers'],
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

# Fixed seeds, which also check the bounds. A profile has its number of seeds, and further options.
# Sanitizers get a quarter of the seeds.
fleet = ['--until', '90s']
fixed_seeds = {
  'capacity': [6, []],
  'chaos': [40, []],
  'claims': [10, []],
  'claims-chaos': [10, []],
  'crowd': [4, []],
  'deaths': [8, []],
  'fleet': [2, fleet],
  'fleet-dropped': [2, fleet],
  'fleet-late': [1, fleet],
  'fleet-outage': [1, fleet],
  'fleet-restart': [1, fleet],
  'gray': [8, ['--until', '300s']],
  'gray-chaos': [8, []],
  'keys': [12, []],
  'lines': [6, ['--replicas', '3', '--spares', '0', '--clients', '10']],
  'neighbours': [10, []],
  'overload': [8, ['--distance', '200']],
  'restore': [8, []],
  'restore-aged': [3, []],
  'rollback': [16, []],
  'starved': [8, fleet],
}
costly = ['crowd', 'fleet-late', 'fleet-outage']
quick = ['claims', 'claims-chaos', 'gray-chaos', 'lines', 'restore', 'restore-aged']
foreach profile : ['bare', 'busy', 'calm', 'crash', 'failover', 'gateways', 'guests', 'liar',
    'limits', 'lossy', 'partial', 'power', 'replace', 'restore-twice', 'rot', 'sessions', 'spoilt',
    'stale', 'transfer', 'unreached', 'wild']
  fixed_seeds += {profile: [8, []]}
  quick += profile
endforeach
foreach profile, row : fixed_seeds
  count = sanitized ? (row[0] + 3) / 4 : row[0]
  if not sanitized or not profile.startswith('fleet')
    test('sim-' + profile, sim_exe, timeout: 300,
      args: ['--bounds', '--profile', profile, '--seeds', '1..@0@'.format(count), row[1]],
      suite: ['sim', profile in quick ? [] : 'slow', profile in costly ? 'gate' : []])
  endif
endforeach

test('sim-tiny-parts', sim_exe, suite: ['sim', 'slow'], timeout: 300,
  args: ['--bounds', '--profile', 'chaos', '--tiny-parts', '--seeds', sanitized ? '1..2' : '1..10'])

# Every commit gets new seeds.
if not sanitized
  test('sim-new-seeds', find_program('soak'), args: [sim_exe, '--jobs', '2'],
    suite: ['sim', 'slow', 'gate'], timeout: 1500, priority: 1)
  test('sim-new-seeds-long', find_program('soak'),
    args: [sim_exe, '--rounds', '6', '--jobs', '2'], suite: ['sim', 'soak-simulator'], timeout: 14400)
endif

# Checks that scripts give the recorded story, and runs the seeds of scenarios/seeds.txt.
scenarios = find_program('scenarios/run')
test('sim-scenarios', scenarios, args: [sim_exe], suite: ['sim', 'slow'], timeout: 360)

# Checks that the same seed gives the same run.
test('sim-replay', find_program(meson.current_source_dir() / 'replay'), args: [sim_exe],
  suite: ['sim', 'slow'], timeout: 240)
# Checks that planted bugs are detected: all of them in the release gate, and the cheaper ones in CI.
# Selecting by profile or `scenarios` omits the rows with `then`.
# The timeouts leave room to search for detections that a change has moved to other seeds.
if not sanitized
  test('sim-mutants-some', find_program('mutants'), suite: ['sim', 'slow'], timeout: 420, priority: 1,
    args: [sim_mutants_exe, 'scenarios', 'bare', 'claims', 'lines', 'restore', 'fleet-dropped',
      'stale', 'limits', 'restore-twice', 'restore-aged'])
  test('sim-mutants', find_program('mutants'), args: [sim_mutants_exe, '--jobs', '2'],
    suite: ['sim', 'slow', 'gate'], timeout: 1500, priority: 1)
endif

subdir('init')
