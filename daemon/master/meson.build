master_lib = static_library('master',
  files('access.c', 'acl_index.c', 'admin.c', 'audit.c', 'batches.c', 'cache_changes.c', 'cache_leases.c', 'cache_readers.c', 'cache_terms.c',
        'changes.c', 'contenders.c', 'deadlocks.c', 'failover.c', 'find.c', 'handles.c', 'history.c',
        'invariants.c', 'lease_marks.c', 'leases.c', 'lock_delays.c', 'lock_waits.c', 'locks.c', 'lost_locks.c',
        'master.c', 'methods.c', 'multi.c', 'nodes.c', 'order.c', 'output.c', 'pending.c', 'quota.c', 'reachability.c', 'requests.c', 'revoke.c', 'rights.c', 'sequencers.c',
        'sessions.c', 'slow.c', 'streams.c', 'takeover.c', 'watch_events.c', 'watch_requests.c', 'watches.c'),
  include_directories: [lib_inc, daemon_inc])
master_dep = declare_dependency(link_with: master_lib, include_directories: daemon_inc,
  dependencies: [cell_dep, wire_dep])
