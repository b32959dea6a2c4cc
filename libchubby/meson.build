subdir('base')
subdir('wire')
subdir('session')
if not library_alone
  subdir('pki')
endif

chubby_client = static_library('chubby_client',
  files('acl.c', 'acquire.c', 'client_call.c', 'client_call_start.c', 'client_call_wait.c', 'callback_threads.c', 'callbacks.c',
    'cache_exit.c', 'cache_fill.c', 'cache_handles.c', 'cache_read.c', 'contenders.c', 'copies.c', 'changes.c', 'event_queue.c',
    'client.c', 'client_enter.c', 'config.c', 'error_report.c', 'forks.c', 'handle.c', 'handle_hold.c',
    'library_thread.c', 'lock_all.c', 'lock_path.c', 'multi.c', 'node.c', 'node_read.c', 'operator.c', 'self_deadlock.c',
    'sequencer.c', 'server_list.c', 'session_driver.c', 'cancellation.c', 'signal_mask.c', 'tls_choice.c',
    'watch.c', 'transport/caller.c', 'transport/connection.c', 'transport/descriptors.c', 'transport/dial.c',
    'transport/http2.c', 'transport/credentials.c', 'transport/openssl.c', 'transport/question.c', 'transport/shared_question.c', 'transport/tls.c',
    'transport/transport.c', 'transport/mux.c', 'transport/certificate_error.c',
    'recipes/barrier.c', 'recipes/data_watch.c', 'recipes/election.c', 'recipes/queue.c',
    'recipes/queue_take.c', 'recipes/recipe.c', 'recipes/semaphore.c', 'recipes/steps.c',
    'recipes/turn.c'),
  include_directories: lib_inc, implicit_include_directories: false,
  dependencies: [wire_dep, nghttp2_dep, openssl_headers_dep, threads_dep], pic: true)
# For the command line tool, which uses the operator's calls as well.
chubby_client_dep = declare_dependency(link_with: [chubby_client, session_lib],
  include_directories: lib_inc, dependencies: [wire_dep, nghttp2_dep, threads_dep])

# Only what chubby.h declares is visible: the symbols of the static parts stay inside.
libchubby_map = meson.current_source_dir() / 'libchubby.map'
libchubby = shared_library('chubby', soversion: '0', version: meson.project_version(),
  link_whole: chubby_client, link_args: ['-Wl,--version-script=' + libchubby_map, '-Wl,-z,nodelete'],
  link_depends: 'libchubby.map',
  dependencies: [session_dep, nghttp2_dep, threads_dep], install: true)
# A name without the version, for deploy/quickstart.
alias_target('shared-library', libchubby)
chubby_dep = declare_dependency(link_with: libchubby, include_directories: lib_inc)
# For other projects, which are to find chubby.h and none of the headers beside it.
subdir('include')
meson.override_dependency('libchubby', declare_dependency(link_with: libchubby,
  include_directories: public_inc, sources: public_header, version: meson.project_version()))

install_headers('chubby.h')
import('pkgconfig').generate(name: 'libchubby', filebase: 'libchubby', version: meson.project_version(),
  description: 'Locks, small files and sessions of a Chubby cell (TLS needs libssl.so.3 when it runs)',
  libraries: ['-L${libdir}', '-lchubby'])

if not library_alone
  subdir('examples')
endif
subdir('man')
