# A version that is told in two ways is wrong in one of them.
fs = import('fs')
version_parts = meson.project_version().split('.')
assert(fs.read('version.h').contains('"' + meson.project_version() + '"'), 'base/version.h')
foreach part : ['MAJOR ' + version_parts[0], 'MINOR ' + version_parts[1], 'PATCH ' + version_parts[2]]
  assert(fs.read('../chubby.h').contains('CHUBBY_VERSION_' + part + '\n'), 'chubby.h: ' + part)
endforeach

# Pure: everything but clock.c, complain.c, directory.c, ini.c, log.c, names.c, ordinary.c, place.c and thread.c may be used by the simulator and the pure layers.
# Implicit include directories would let base/time.h stand for <time.h>.
base_lib = static_library('base',
  files('address.c', 'arena.c', 'bytes.c', 'check.c', 'clock.c', 'complain.c', 'directory.c', 'duration.c', 'error.c', 'ini.c', 'json.c', 'log.c', 'log_limit.c', 'names.c', 'ordinary.c', 'pem.c', 'place.c', 'rng.c', 'table.c', 'thread.c', 'time.c', 'timers.c', 'utf8.c', 'value.c'),
  include_directories: lib_inc, implicit_include_directories: false,
  dependencies: [xxhash_dep.partial_dependency(compile_args: true, includes: true)], pic: true)
base_dep = declare_dependency(link_with: base_lib, include_directories: lib_inc)
