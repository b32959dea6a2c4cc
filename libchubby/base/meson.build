# A version that is told in two ways is wrong in one of them.
fs = import('fs')
version_parts = meson.project_version().split('.')
assert(fs.read('version.h').contains('"' + meson.project_version() + '"'), 'base/version.h')
foreach part : ['MAJOR ' + version_parts[0], 'MINOR ' + version_parts[1], 'PATCH ' + version_parts[2]]
  assert(fs.read('../chubby.h').contains('CHUBBY_VERSION_' + part + '\n'), 'chubby.h: ' + part)
endforeach

# The simulator and the pure layers may use everything but clock.c, formats/ini.c and os/.
# Implicit include directories would let base/time.h stand for <time.h>.
base_lib = static_library('base',
  files(
    'address.c', 'arena.c', 'bytes.c', 'check.c', 'clock.c', 'error.c', 'rng.c', 'table.c',
    'time.c', 'timers.c', 'units.c', 'utf8.c',
    'formats/ini.c', 'formats/json.c', 'formats/pem.c', 'formats/recipe_nodes.c',
    'formats/saved_text.c', 'formats/tls_groups.c',
    'os/complain.c', 'os/directory.c', 'os/fatal_signal.c', 'os/names.c', 'os/ordinary.c',
    'os/place.c', 'os/service.c', 'os/tcp.c', 'os/thread.c'),
  include_directories: lib_inc, implicit_include_directories: false,
  dependencies: [xxhash_dep.partial_dependency(compile_args: true, includes: true)], pic: true)
base_dep = declare_dependency(link_with: base_lib, include_directories: lib_inc)

if with_tool
  commit_source = vcs_tag(input: 'commit.c.in', output: 'commit.c', fallback: '',
    command: ['sh', meson.project_source_root() / 'deploy/version', '--commit'])
  commit_lib = static_library('commit', commit_source, include_directories: lib_inc,
    implicit_include_directories: false)
endif
