# The store on a disk that forgets what was not synced. Its sources are compiled anew, with a
# write-ahead log that is copied much sooner, since that has to happen in the middle of a short run.
# The programs below take the objects of the first.
cuts_main = files('main.c', 'place.c')
cuts_shared = files('disk.c', 'disk_calls.c', 'disk_cut.c', 'life.c', 'snapshots.c', 'truth.c',
  'work.c')
cuts_sources = cuts_shared + files('failures.c', 'memory.c', 'scenarios/scenarios.c')
cuts_args = ['-DSTORE_CHECKPOINT_FRAMES=24', '-DSTORE_STATE_CHECKPOINT_FRAMES=24',
  '-DSTORE_VACUUM_PAGES=1']
cuts_deps = [codec_dep, cell_dep, base_dep, sqlite_dep, threads_dep]
cuts_exe = executable('cuts', cuts_main, cuts_sources, store_sources,
  include_directories: [lib_inc, daemon_inc], c_args: cuts_args, dependencies: cuts_deps,
  export_dynamic: true)

test('store-cuts', cuts_exe, args: ['--cuts', sanitized ? '600' : '2000'], suite: ['unit', 'slow'],
  timeout: 120)
test('store-scenarios', cuts_exe, args: ['--scenarios'], suite: ['unit', 'slow'], timeout: 120)
test('store-failures', cuts_exe, args: ['--failures', '97', '--seeds', '1'],
  suite: ['unit', 'slow'], timeout: 300, priority: 1)
test('store-failures-all', cuts_exe, args: ['--failures', '97', '--seeds', '60'],
  suite: 'soak-storage', timeout: 3600)

# Single bits flip in the files of a replica that was stopped.
flips_main = files('flips.c')
flips_sources = files('flip_host.c', 'flip_truth.c', 'place.c')
flips_exe = executable('flips', flips_main, flips_sources,
  include_directories: [lib_inc, daemon_inc], dependencies: [store_dep, engine_dep])
test('store-flips', flips_exe, suite: ['unit', 'slow'], timeout: 120)
# This bit is in free space that the first write of a start uses.
test('store-flips-start', flips_exe, args: ['--file', 'log.db', '--story', '1', '--bit', '92367'],
  suite: 'unit')
test('store-flips-all', flips_exe, args: ['--flips', '10000'], suite: 'soak-storage', timeout: 3600)

# Both with bugs to plant in the store (mutants.txt); see test/sim/mutate.
store_mutant_table = files('mutants.txt')
store_mutant_files = []
store_mutant_copies = []
foreach path : store_paths
  store_mutant_files += 'daemon/store' / path
  store_mutant_copies += 'daemon__store__' + path.replace('/', '__')
endforeach
store_mutated = custom_target('store-mutated', output: store_mutant_copies + ['mutants_planted.c'],
  input: store_mutant_table, depend_files: store_sources,
  command: [mutate, '@INPUT@', meson.project_source_root(), '@OUTDIR@', store_mutant_files])
cuts_mutants_exe = executable('cuts-mutants', cuts_main, store_mutated,
  objects: cuts_exe.extract_objects(cuts_sources),
  include_directories: [lib_inc, daemon_inc, include_directories('../../daemon/store', '../sim')],
  c_args: cuts_args + ['-DCUTS_MUTANTS'], dependencies: cuts_deps, export_dynamic: true)
flips_mutants_exe = executable('flips-mutants', flips_main,
  objects: [flips_exe.extract_objects(flips_sources),
    cuts_mutants_exe.extract_objects(store_mutated)],
  include_directories: [lib_inc, daemon_inc, include_directories('../sim')],
  c_args: '-DCUTS_MUTANTS', dependencies: [engine_dep, sqlite_dep, threads_dep])
test('store-scenarios-planted', cuts_mutants_exe, args: ['--planted'], suite: ['unit', 'slow'], timeout: 120)
test('store-mutants', find_program('mutants'), args: [cuts_mutants_exe, flips_mutants_exe],
  suite: 'soak-storage', timeout: 1800, priority: 1)

# Memory runs out: of each allocation in turn. nanopb allocates nothing, since no field is a pointer.
starve_args = ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc']
starve_store_exe = executable('starve-store', 'starve.c', 'starve_store.c',
  objects: cuts_exe.extract_objects(cuts_shared, store_sources),
  include_directories: [lib_inc, daemon_inc], c_args: cuts_args, dependencies: cuts_deps,
  link_args: starve_args)
sim_starved_exe = executable('sim-starved', 'starve.c',
  objects: sim_exe.extract_objects(sim_main, sim_sources, sim_driver),
  dependencies: sim_deps, link_args: starve_args)
test('store-starve', starve_store_exe, args: ['2'], suite: ['unit', 'slow'], timeout: 120)
test('sim-starve', find_program('starve_sim'), args: [sim_starved_exe], suite: ['unit', 'slow'], timeout: 300)
