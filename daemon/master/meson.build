master_lib = static_library('master',
  files('dispatch.c', 'due.c', 'failover.c', 'find.c', 'invariants.c', 'master.c', 'methods.c', 'reachability.c', 'referrals.c', 'retries.c', 'takeover.c',
    'guests/change.c', 'guests/containers.c', 'guests/gateway.c', 'guests/look.c', 'guests/outcomes.c', 'guests/visits.c',
    'requests/admin.c', 'requests/contenders.c', 'requests/deadlocks.c', 'requests/history.c', 'requests/locks.c', 'requests/multi.c', 'requests/nodes.c', 'requests/open_lock.c', 'requests/request.c', 'requests/revoke.c', 'requests/sequencers.c', 'requests/sessions.c', 'requests/watch.c',
    'locks/delays.c', 'locks/waits.c',
    'sessions/handles.c', 'sessions/leases.c', 'sessions/lost_locks.c', 'sessions/marks.c', 'sessions/rollback.c', 'sessions/streams.c',
    'watch/changes.c', 'watch/events.c', 'watch/watches.c',
    'cache/changes.c', 'cache/leases.c', 'cache/readers.c', 'cache/terms.c',
    'access/access.c', 'access/acl_index.c', 'access/rights.c',
    'calls/admission.c',
    'calls/audit.c', 'calls/batches.c', 'calls/callers.c', 'calls/order.c', 'calls/output.c', 'calls/pending.c', 'calls/quota.c', 'calls/slow.c'),
  include_directories: [lib_inc, daemon_inc])
master_dep = declare_dependency(link_with: master_lib, include_directories: daemon_inc,
  dependencies: [cell_dep, wire_dep])
