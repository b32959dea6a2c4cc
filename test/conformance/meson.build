# One suite judges every client: driver.md says how. Their runtimes cannot load sanitizers.
if sanitized
  subdir_done()
endif

# The rows of clients.py, and the targets that each needs beside the daemon and the tool.
conformance_clients = {
  'c': [executable('c_driver', 'drivers/c_driver.c', include_directories: lib_inc,
    dependencies: [chubby_dep, threads_dep])],
  'python': [libchubby],
}

foreach client, needs : conformance_clients
  words = [cell_run, files('conformance_test.py'), '--client', client]
  test('conformance-' + client, python, args: words, suite: 'cell', timeout: 600, priority: 200,
    env: cell_env, depends: [chubbyd_exe, chubby_exe, needs])
  test('conformance-' + client + '-tls', python, args: words + ['--tls', '1'],
    suite: ['cell', 'nightly'], timeout: 900, env: cell_env + {'CHUBBY_TEST_LONG': '1'},
    depends: [chubbyd_exe, chubby_exe, needs])
endforeach
