store_paths = [
  'backup/backup.c', 'backup/backup_file.c', 'backup/restore.c', 'backup/seal.c',
  'backup/staging.c', 'backup/successor.c',
  'blank_file.c', 'damaged_files.c', 'genesis.c', 'identity.c', 'image.c', 'install.c', 'load.c',
  'log.c', 'log_writer.c', 'open.c', 'probe.c', 'rebuild.c', 'scrub.c', 'snapshot_receiver.c',
  'state.c', 'state_replace.c', 'state_writer.c', 'store.c', 'trim.c', 'volume.c', 'wipe.c', 'budget.c',
  'files/explain_errno.c', 'files/last_run.c', 'files/page_check.c', 'files/promise.c',
  'files/record.c', 'files/schema.c', 'files/using_process.c', 'files/vfs.c', 'files/wal_rewrite.c',
  'files/shrink.c', 'files/wal_walk.c',
]
store_sources = files(store_paths)
store_lib = static_library('store', store_sources,
  include_directories: [lib_inc, daemon_inc],
  dependencies: [sqlite_dep, threads_dep])
store_dep = declare_dependency(link_with: store_lib, include_directories: daemon_inc,
  dependencies: [codec_dep, sqlite_dep, threads_dep])
