principals_lib = static_library('principals', files('report.c', 'table.c'),
  include_directories: [lib_inc, daemon_inc], implicit_include_directories: false)
principals_dep = declare_dependency(link_with: principals_lib, include_directories: daemon_inc,
  dependencies: [base_dep, threads_dep])
