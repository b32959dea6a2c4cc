blank_lib = static_library('blank', files('blank.c'), include_directories: [lib_inc, daemon_inc])
blank_dep = declare_dependency(link_with: blank_lib, include_directories: daemon_inc,
  dependencies: [admin_rules_dep])
blank_host_sources = files('host.c', 'host_backups.c', 'host_disk.c', 'host_restore.c',
  'host_search.c')
