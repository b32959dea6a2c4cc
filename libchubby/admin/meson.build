# The tool and the daemon link this folder. None of it is part of libchubby.so.
subdir('pki')

# These rules are pure, so that the engine and the simulator can use them.
admin_rules_lib = static_library('admin_rules',
  files(
    'deadlocks/own_cycles.c', 'deadlocks/wait_cycles.c', 'deadlocks/wait_graph.c',
    'replicas/cell_plan.c', 'replicas/quorum.c'),
  include_directories: lib_inc, implicit_include_directories: false)
admin_rules_dep = declare_dependency(link_with: admin_rules_lib, dependencies: wire_dep)

chubby_admin = static_library('chubby_admin', files('caller.c', 'cell_init.c', 'operator.c'),
  kwargs: part_options)
chubby_admin_dep = declare_dependency(link_with: [chubby_admin, chubby_support, chubby_transport],
  dependencies: [admin_rules_dep, nghttp2_dep, threads_dep])
