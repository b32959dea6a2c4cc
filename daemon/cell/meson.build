cell_lib = static_library('cell',
  files(
    'acl.c', 'cell.c', 'circles.c', 'compact_locks.c', 'delay_marks.c', 'digest.c', 'dirty.c',
    'history.c', 'history_crowds.c', 'history_find.c', 'history_holds.c', 'history_pages.c',
    'history_search.c', 'history_series.c', 'history_shares.c', 'index.c', 'invariants.c',
    'lineage_marks.c', 'load.c', 'load_children.c', 'lock.c', 'lock_ops.c', 'lock_users.c',
    'meta_ops.c', 'multi.c', 'node_ops.c', 'path_alias.c', 'restore_wait.c', 'results.c', 'rows.c',
    'session.c', 'session_locks.c', 'slot_groups.c', 'standbys.c', 'successor.c', 'tree.c',
    'unfinished.c', 'unused.c', 'used_locks.c', 'znode_index.c',
    'claims/checks.c', 'claims/entries.c', 'claims/index.c',
    'entries/apply.c', 'entries/copy.c', 'entries/paths.c', 'entries/rules.c', 'entries/steps.c',
    'space/admission.c', 'space/capacity.c', 'space/queue_names.c', 'space/quotas.c',
    'space/usage.c',
    'znodes/aliases.c', 'znodes/change.c', 'znodes/checks.c', 'znodes/guest_end.c',
    'znodes/guests.c', 'znodes/identities.c', 'znodes/locks.c', 'znodes/lookups.c',
    'znodes/nodes.c', 'znodes/parts.c', 'znodes/roots.c'),
  include_directories: [lib_inc, daemon_inc], dependencies: [xxhash_dep])
cell_dep = declare_dependency(link_with: cell_lib, include_directories: daemon_inc,
  dependencies: [base_dep, znode_dep])
