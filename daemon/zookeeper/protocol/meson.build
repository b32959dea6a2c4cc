# Pure, and a library of its own: the simulator and the fuzzer drive it without sockets.
zookeeper_lib = static_library('zookeeper',
  files(
    'admission.c', 'batches.c', 'client.c', 'count_all.c', 'greeting.c', 'large_writes.c',
    'limits.c', 'login.c', 'memory.c', 'order.c', 'presence.c', 'private_root.c', 'reads.c',
    'renewals.c', 'resync.c', 'root.c', 'snapshots.c', 'turns.c', 'watch_requests.c', 'watches.c',
    'words.c', 'writes.c', 'zookeeper.c',
    'flow/lane.c',
    'records/acl.c', 'records/records.c'),
  include_directories: [lib_inc, daemon_inc], dependencies: wire_dep)
zookeeper_dep = declare_dependency(link_with: zookeeper_lib, include_directories: [lib_inc, daemon_inc],
  dependencies: [session_dep, sasl_dep, znode_dep])
