store_sources = files('backup.c', 'backup_file.c', 'blank_file.c',
    'damaged_files.c', 'explain_errno.c', 'genesis.c', 'identity.c',
    'image.c', 'install.c', 'last_run.c', 'load.c', 'log.c', 'log_writer.c', 'open.c', 'page_check.c', 'probe.c',
    'promise.c', 'rebuild.c', 'record.c', 'restore.c', 'schema.c', 'scrub.c', 'seal.c', 'snapshot_receiver.c',
    'state.c', 'state_replace.c', 'state_writer.c', 'store.c', 'trim.c', 'using_process.c', 'vfs.c',
    'wal_rewrite.c', 'wal_walk.c', 'wipe.c')
store_lib = static_library('store', store_sources,
  include_directories: [lib_inc, daemon_inc],
  dependencies: [sqlite_dep, threads_dep])
store_dep = declare_dependency(link_with: store_lib, include_directories: daemon_inc,
  dependencies: [codec_dep, sqlite_dep, threads_dep])
