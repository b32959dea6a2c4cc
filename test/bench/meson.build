# Measurements, not tests: nothing here decides over pass or fail.
executable('figures', 'figures.c', include_directories: lib_inc,
  dependencies: [chubby_dep, threads_dep])
executable('store_bench', 'store_bench.c', include_directories: [lib_inc, daemon_inc],
  dependencies: [store_dep])

executable('pieces', 'pieces.c', dependencies: threads_dep)
executable('python_pair_c', 'python_pair.c', dependencies: chubby_dep)

# The load generator of test/bench/run and test/bench/turns, and of the semaphore in compare.
bench_sources = files('driver.c', 'driver_gaps.c', 'driver_hold.c', 'driver_idle.c',
  'driver_load.c', 'driver_mixed.c', 'driver_samples.c', 'driver_semaphore.c', 'driver_waiters.c',
  'peer_chubby.c')
bench_driver = executable('driver', bench_sources, include_directories: lib_inc,
  dependencies: [chubby_dep, jansson_dep, threads_dep])

# The baseline of compare: a minimal replicated log.
bench_floor = [executable('floor_replica', 'floor/replica.c', dependencies: sqlite_dep),
  executable('floor_load', 'floor/load.c')]

# Not a measurement but a guard: what an operation costs, in numbers that no load can change.
bench_costs = executable('costs', 'costs.c', include_directories: [lib_inc, daemon_inc],
  dependencies: [master_dep, codec_dep],
  link_args: ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc'])
bench_session_costs = executable('session_costs', 'session_costs.c', dependencies: session_dep)

# A distant cell keeps its locks, and replaces a killed master in time.
test('distance-long', find_program('distance'), args: ['--check', '160', '500'],
  suite: ['cell', 'soak-network'],
  timeout: 900, is_parallel: false, env: {'CHUBBY_BUILD': meson.project_build_root()},
  depends: [chubbyd_exe, chubby_exe])

# Reads from the cache beside reads from the master; it needs a running cell.
executable('cache_reads', 'cache_reads.c', dependencies: [chubby_dep, threads_dep])

# Many locks, for test/bench/scale and test/cell/costs/scale_test.py.
bench_fill = executable('fill', 'fill.c', dependencies: [chubby_dep, threads_dep])
