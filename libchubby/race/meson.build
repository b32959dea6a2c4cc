# Pure, so that the simulator runs the same decisions as the transport.
race_lib = static_library('race', files('race.c'), include_directories: lib_inc,
  implicit_include_directories: false, dependencies: [wire_dep], pic: true)
race_dep = declare_dependency(link_with: race_lib, include_directories: lib_inc)
