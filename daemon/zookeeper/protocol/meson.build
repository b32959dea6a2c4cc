# Pure, and a library of its own: the simulator and the fuzzer drive it without sockets.
zookeeper_lib = static_library('zookeeper',
  files('resync.c'),
  files('records/acl.c', 'admission.c', 'batches.c', 'client.c', 'count_all.c', 'greeting.c', 'order.c',
    'reads.c', 'records/records.c', 'renewals.c', 'root.c', 'watch_requests.c', 'watches.c', 'words.c',
    'large_writes.c',
    'writes.c', 'zookeeper.c', 'presence.c'),
  files('turns.c', 'flow/lane.c'),
  files('limits.c', 'login.c', 'memory.c', 'private_root.c'),
  files('snapshots.c'),
  include_directories: [lib_inc, daemon_inc], dependencies: wire_dep)
zookeeper_dep = declare_dependency(link_with: zookeeper_lib, include_directories: [lib_inc, daemon_inc],
  dependencies: [session_dep, sasl_dep])
