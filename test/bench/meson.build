# Measurements, not tests: nothing here decides over pass or fail.
executable('figures', 'figures.c', include_directories: lib_inc,
  dependencies: [chubby_dep, threads_dep])
executable('store_bench', 'store_bench.c', include_directories: [lib_inc, daemon_inc],
  dependencies: [store_dep])

executable('pieces', 'pieces.c', dependencies: threads_dep)
executable('python_pair_c', 'python_pair.c', dependencies: chubby_dep)

# The driver of test/bench/run talks to those peers whose client libraries are there; the run
# installs them all, a build needs none.
bench_etcd_pb = custom_target('bench_etcd_pb', input: 'etcd.proto',
  output: ['@BASENAME@.pb.c', '@BASENAME@.pb.h'], depend_files: ['etcd.options'],
  command: [protoc, '-I@CURRENT_SOURCE_DIR@',
    '--nanopb_out=--options-path=@CURRENT_SOURCE_DIR@ --error-on-unmatched:@OUTDIR@', '@INPUT@'])
bench_sources = files('driver.c', 'driver_gaps.c', 'driver_hold.c', 'driver_idle.c',
  'driver_load.c', 'driver_mixed.c', 'driver_samples.c', 'driver_waiters.c', 'peer_chubby.c',
  'peer_etcd.c', 'peer_etcd_call.c', 'peer_etcd_lease.c')
bench_deps = [chubby_dep, grpc_dep, nanopb_dep, jansson_dep, threads_dep]
bench_args = []
zookeeper_lib = cc.find_library('zookeeper_mt', has_headers: 'zookeeper/zookeeper.h', required: false)
if zookeeper_lib.found()
  bench_sources += files('peer_zookeeper.c')
  bench_deps += zookeeper_lib
  bench_args += '-DBENCH_ZOOKEEPER'
endif
hiredis_dep = dependency('hiredis', required: false)
if hiredis_dep.found()
  bench_sources += files('peer_redis.c')
  bench_deps += hiredis_dep
  bench_args += '-DBENCH_REDIS'
endif
bench_driver = executable('driver', bench_sources, bench_etcd_pb, include_directories: lib_inc,
  dependencies: bench_deps, c_args: bench_args)

# Not a measurement but a guard: what an operation costs, in numbers that no load can change.
bench_costs = executable('costs', 'costs.c', include_directories: [lib_inc, daemon_inc],
  dependencies: [master_dep, codec_dep],
  link_args: ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc'])
bench_session_costs = executable('session_costs', 'session_costs.c', dependencies: session_dep)

# A distant cell keeps its locks, and replaces a killed master in time.
test('distance-long', find_program('distance'), args: ['160', '500'], suite: ['cell', 'nightly'],
  timeout: 900, is_parallel: false, env: {'CHUBBY_BUILD': meson.project_build_root()},
  depends: [chubbyd_exe, chubby_exe])

# Reads from the cache beside reads from the master; it needs a running cell.
executable('cache_reads', 'cache_reads.c', dependencies: [chubby_dep, threads_dep])

# Many locks, for test/bench/scale and test/cell/costs/scale_test.py.
bench_fill = executable('fill', 'fill.c', dependencies: [chubby_dep, threads_dep])
