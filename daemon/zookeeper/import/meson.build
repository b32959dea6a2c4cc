# A library of its own, so that tests can give it answers without a socket.
import_tree_lib = static_library('import_tree', files('tree.c'),
  include_directories: [lib_inc, daemon_inc], implicit_include_directories: false,
  dependencies: wire_dep)
import_tree_dep = declare_dependency(link_with: import_tree_lib, dependencies: zookeeper_dep)

import_lib = static_library('import',
  files('channel.c', 'command.c', 'import.c', 'progress.c', 'report.c', 'room.c', 'roots.c',
        'source.c', 'source_options.c', 'target.c', 'tree_report.c'),
  include_directories: [lib_inc, daemon_inc], implicit_include_directories: false,
  dependencies: wire_dep)
import_dep = declare_dependency(link_with: import_lib,
  dependencies: [import_tree_dep, cell_link_dep, sasl_dep, tls_dep])
