export_lib = static_library('export', files('command.c', 'data_directory.c', 'snapshot.c'),
  include_directories: [lib_inc, daemon_inc], implicit_include_directories: false,
  dependencies: wire_dep)
export_dep = declare_dependency(link_with: export_lib, dependencies: import_dep)
