# The ordered trees are libbsd's <bsd/sys/tree.h>: macros alone, nothing to link.
cc.has_header('bsd/sys/tree.h', required: true)
cell_lib = static_library('cell',
  files('acl.c', 'apply.c', 'cell.c', 'changed_paths.c', 'circles.c', 'compact_locks.c',
        'delay_marks.c', 'digest.c', 'dirty.c', 'entry_steps.c', 'history.c', 'history_crowds.c',
        'history_find.c', 'history_holds.c', 'history_pages.c', 'history_shares.c', 'index.c',
        'invariants.c', 'lineage_marks.c', 'load.c', 'load_children.c',
        'lock.c', 'lock_ops.c', 'lock_users.c', 'multi.c', 'node_ops.c', 'results.c', 'rows.c',
        'restore_wait.c',
        'session.c', 'successor.c', 'tree.c', 'unfinished.c', 'unused.c', 'used_locks.c',
        'claims/checks.c', 'claims/entries.c', 'claims/index.c',
        'space/admission.c', 'space/capacity.c', 'space/queue_names.c', 'space/quotas.c',
        'space/usage.c', 'znodes/aliases.c', 'znodes/roots.c', 'path_alias.c', 'znode_index.c',
        'znodes/change.c', 'znodes/checks.c', 'znodes/guest_end.c', 'znodes/guests.c',
        'znodes/identities.c', 'znodes/locks.c', 'znodes/lookups.c',
        'znodes/nodes.c', 'znodes/parts.c'),
  include_directories: [lib_inc, daemon_inc], dependencies: [xxhash_dep])
cell_dep = declare_dependency(link_with: cell_lib, include_directories: daemon_inc, dependencies: base_dep)
