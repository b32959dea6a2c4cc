sasl_lib = static_library('sasl', files('digest.c', 'users.c'),
  include_directories: [lib_inc, daemon_inc], implicit_include_directories: false)
sasl_dep = declare_dependency(link_with: sasl_lib, include_directories: daemon_inc,
  dependencies: base_dep)
