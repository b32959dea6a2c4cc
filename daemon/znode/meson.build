znode_lib = static_library('znode',
  files('abbreviation.c', 'ip_range.c', 'packed_ops.c', 'znode.c'),
  include_directories: [lib_inc, daemon_inc], implicit_include_directories: false)
znode_dep = declare_dependency(link_with: znode_lib, include_directories: daemon_inc,
  dependencies: base_dep)
