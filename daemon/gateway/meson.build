# A library of its own, because the import of ZooKeeper's nodes finds the cell in the same way.
cell_link_lib = static_library('cell_link', files('cell_link.c'),
  include_directories: [lib_inc, daemon_inc], implicit_include_directories: false,
  dependencies: [wire_dep])
cell_link_dep = declare_dependency(link_with: cell_link_lib, include_directories: daemon_inc,
  dependencies: [session_dep, chubby_admin_dep])

gateway_sources = files('figures.c', 'gateway.c', 'listener.c', 'settings.c', 'zookeeper/sockets.c',
  'zookeeper/users_file.c')
subdir('http')
