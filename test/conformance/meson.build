# One suite judges every client: driver.md says how. Their runtimes cannot load sanitizers.
if sanitized
  subdir_done()
endif

# The rows of clients.py, and the targets that each needs beside the daemon and the tool.
conformance_clients = {
  'c': [executable('c_driver', 'drivers/c_driver.c', 'drivers/c_service.c', 'drivers/c_claims.c',
    'drivers/c_recipes.c', include_directories: lib_inc, dependencies: [chubby_dep, threads_dep])],
  'python': [libchubby],
  'java': [],
  'python-example': [],
  'node-example': [],
  'go': [],
}
# In their short test, the examples play only the cases whose rules their pages teach.
example_cases = ['silent_master', 'forgotten_connection', 'short_outage', 'cut_off',
  'late_answers', 'sleeping_machine', 'revoked_unheard', 'certificate']
# Each case starts a JVM, which is expensive. So in CI, Java plays half of them.
java_cases = ['silent_master', 'long_outage', 'cut_off', 'paused_waiter', 'stale_grant',
  'sleeping_machine', 'revoked_unheard', 'lost_grant', 'each_answer_lost',
  'cancel_after_lost_grant', 'many_locks', 'many_waiters', 'rolled_back', 'slow_commit',
  'ephemeral', 'ephemeral_answers_lost', 'late_answers', 'late_session', 'drift_allowance']
# A JVM needs over two seconds of CPU time for its first TLS connection. Those tests run alone, and
# with fewer concurrent cases, so that each JVM gets that time before its case times out.
fewer_at_once = ['--at-once', '3']

foreach client, needs : conformance_clients
  needs += cell_programs['stall_shim']
  words = [cell_run, files('conformance_test.py'), '--client', client]
  test('conformance-' + client, python, timeout: 480, priority: 400, env: cell_env,
    suite: client.endswith('-example') ? ['cell', 'soak-clients'] : 'cell',
    args: words + (client.endswith('-example') ? example_cases : [])
      + (client == 'java' ? java_cases : []),
    depends: [chubbyd_exe, chubby_exe, needs])
  foreach name, tls : {'long': '0', 'tls': '1'}
    is_costly = client == 'java' and tls == '1'
    test('conformance-' + client + '-' + name, python, is_parallel: not is_costly,
      args: words + ['--tls', tls] + (is_costly ? fewer_at_once : []),
      suite: ['cell', tls == '1' and not client.endswith('-example') ? 'gate' : 'soak-clients',
        is_costly ? ['alone'] : []],
      timeout: 900, env: cell_env + {'CHUBBY_TEST_LONG': '1'},
      depends: [chubbyd_exe, chubby_exe, needs])
  endforeach
endforeach

foreach client : ['c', 'python', 'java', 'go']
  words = [cell_run, files('lifecycle_test.py'), '--client', client]
  needs = [chubbyd_exe, chubby_exe, conformance_clients[client]]
  test('conformance-' + client + '-lifecycle', python, args: words, timeout: 240,
    suite: client == 'java' ? ['cell', 'gate'] : 'cell', priority: 140, env: cell_env, depends: needs)
  is_costly = client == 'java'
  test('conformance-' + client + '-lifecycle-tls', python, is_parallel: not is_costly,
    args: words + ['--tls', '1'] + (is_costly ? fewer_at_once : []),
    suite: ['cell', 'soak-clients'], timeout: 900, env: cell_env, depends: needs)
  words = [cell_run, files('claims_test.py'), '--client', client]
  test('conformance-' + client + '-claims', python, args: words, suite: 'cell', timeout: 180,
    priority: 140, env: cell_env, depends: needs)
  test('conformance-' + client + '-claims-long', python, args: words, suite: ['cell', 'soak-clients'],
    timeout: 900, env: cell_env + {'CHUBBY_TEST_LONG': '1'}, depends: needs)
endforeach

# Go with its race detector, and above all a JVM, need much CPU time, so CI runs only these cases.
# The priorities keep the three tests from starting all their cells at the same time.
foreach client, in_ci : {
  'c': [],
  'go': ['learned_members', 'joined_member', 'nxdomain', 'wrong_certificate', 'new_session',
    'first_address_frozen'],
  'java': ['learned_members', 'joined_member', 'new_session', 'first_address_frozen'],
}
  words = [cell_run, files('names_test.py'), '--client', client]
  needs = [chubbyd_exe, chubby_exe, conformance_clients[client]]
  test('conformance-' + client + '-names', python, args: words + in_ci + fewer_at_once,
    suite: 'cell', timeout: 540, priority: {'c': 250, 'go': 140, 'java': 100}[client],
    env: cell_env, depends: needs)
  if in_ci.length() > 0
    test('conformance-' + client + '-names-long', python, is_parallel: client != 'java',
      args: words + (client == 'java' ? fewer_at_once : []), suite: ['cell', 'soak-clients'],
      timeout: 900, env: cell_env + {'CHUBBY_TEST_LONG': '1'}, depends: needs)
  endif
endforeach

all_needs = [chubbyd_exe, chubby_exe]
foreach client, needs : conformance_clients
  all_needs += needs
  test('conformance-' + client + '-planted', python, suite: ['cell', 'soak-planted'], timeout: 3600,
    args: [cell_run, files('planted_test.py'), '--client', client], env: cell_env,
    depends: [chubbyd_exe, chubby_exe, needs, cell_programs['fence_calls'],
      cell_programs['hold_contract'], cell_programs['cache_library'], cell_programs['several'],
      cell_programs['async'], cell_programs['told'], cell_programs['holder'],
      cell_programs['recipes'], cell_programs['fence_counter'], cell_programs['nfs_shim'],
      cell_programs['rename_shim'], unit_programs.get('session_cache', []),
      unit_programs.get('session_claim', [])])
endforeach
server_needs = [chubbyd_exe, chubby_exe, stored_reader, cell_programs['clock_shim']]
foreach name, program : unit_programs
  server_needs += program
endforeach
test('conformance-server-planted', python, suite: ['cell', 'soak-planted'], timeout: 1800,
  args: [cell_run, files('planted_test.py'), '--client', 'server'], env: cell_env,
  depends: server_needs)
test('conformance-recipes', python, args: cell_run + files('recipes_test.py'), suite: 'cell',
  timeout: 720, priority: 720, env: cell_env, depends: all_needs)
test('conformance-recipes-long', python, args: cell_run + files('recipes_test.py'),
  suite: ['cell', 'soak-clients'], timeout: 1800, env: cell_env + {'CHUBBY_TEST_LONG': '1'},
  depends: all_needs)
test('conformance-planted-apply', python, suite: 'cell', env: cell_env,
  args: [cell_run, files('planted_test.py'), 'bugs_apply'])
test('contention', python, args: cell_run + files('contention_test.py'), suite: 'cell',
  timeout: 240, priority: 150, env: cell_env, depends: all_needs)
test('claim_storm', python, args: [cell_run, 'claim_storm'], suite: 'cell', timeout: 120,
  priority: 150, env: cell_env, depends: all_needs)
# Its cells mostly wait, but other tests could take the CPU time that a lease depends on.
foreach suffix, suite : {'': 'gate', '-long': 'soak-reconnection'}
  test('conformance-reconnection' + suffix, python,
    args: cell_run + files('reconnection/reconnection_test.py'), suite: ['cell', 'alone', suite],
    is_parallel: false, timeout: suffix == '' ? 600 : 3600,
    env: cell_env + (suffix == '' ? {} : {'CHUBBY_TEST_LONG': '1'}),
    depends: [chubbyd_exe, chubby_exe, fleet_holder, fleet_crowd])
endforeach

# This test of inspection uses the drivers as the standbys of an election. Its traffic needs most of
# a core, so it runs alone.
test('busy_cell', python, args: [cell_run, 'busy_cell'], suite: ['cell', 'soak-scale', 'alone'],
  timeout: 900, env: cell_env,
  depends: [chubbyd_exe, chubby_exe, libchubby, conformance_clients['c']])

subdir('entry_points')
