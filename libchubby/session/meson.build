# Pure, and a library of its own: tests and the simulator drive it without sockets and threads.
session_lib = static_library('session',
  files(
    'cache.c', 'call.c', 'cell.c', 'claim.c', 'crowd.c', 'ephemeral.c', 'find.c', 'hold.c',
    'link.c', 'lock_wait.c', 'newcomer.c', 'offer.c', 'order.c', 'probe.c', 'queue.c',
    'redirect.c', 'rest.c', 'servers.c', 'session.c', 'shared_search.c', 'standby.c', 'undo.c',
    'watch.c', 'within.c'),
  include_directories: lib_inc, implicit_include_directories: false,
  dependencies: [wire_dep], pic: true)
session_dep = declare_dependency(link_with: session_lib, include_directories: lib_inc,
  dependencies: [wire_dep])
