# Tests that run in the production profile, which ../../lib/production.py describes. They are
# skipped without root, so none of them is in the suite `basic`.

# A row has the test's name, its suites, the programs that it needs, and the words for `run`.
production_tests = [
  ['profile',    ['cell', 'gate'], '',         ['profile']],
  ['lock',       ['cell'], '',         ['lock', 'critical_sections', '--locks', '20']],
  ['failover',   ['cell', 'gate'], 'worker',   ['failover', 'kill_masters', '--kills', '1']],
  ['inspection', ['cell', 'gate'], '',         ['incidents', 'directory']],
  ['fencing',    ['cell'], 'examples', ['fencing', 'dead_client']],
]

# The soak tests run each test of the suite `basic` in the profile, except for the cases named here.
# The value holds the remaining words for `run`, and is empty if no case remains.
production_exceptions = {
  # The other cases follow pages that begin with the quickstart's cell, and compare its output.
  'tour': 'tour killed_command',
  # It needs a cell without ACLs, in which it creates the first ones.
  'basic-access': '',
  # These count cache hits and events, and need a single replica so that no election adds or
  # removes any. The first also expects an empty root directory, without `acl`.
  'basic-cache': '',
  'basic-events': '',
  # Its hand-written gRPC client speaks plaintext, and cannot follow an election.
  'basic-deadlocks': '',
  # It has no cell.
  'basic-fences': '',
  # It tests the certificates that `chubbyd dev --tls` creates.
  'basic-tls': '',
  # The rows above have the other cases.
  'basic-failover': '',
  'basic-lock': 'lock exit_status',
}

foreach row : cell_tests
  words = production_exceptions.get(row[0], row.get(4, row[0])).split()
  if row[1] == 'basic' and words.length() > 0
    production_tests += [[row[0], ['cell', 'soak-cell'], row[3], words]]
  endif
endforeach
if get_option('b_sanitize') == 'none'
  production_tests += [['basic-python', ['cell', 'soak-cell'], '',
    [files('../../python/threads_test.py'), 'nodes', 'exclusion']]]
endif

foreach row : production_tests
  needs = [chubbyd_exe, chubby_exe, libchubby]
  foreach program : row[2].split()
    needs += cell_programs[program]
  endforeach
  test('production-' + row[0], python, args: [cell_run, row[3]], suite: row[1], timeout: 240,
    env: cell_env + {'CHUBBY_TEST_PRODUCTION': '1'}, depends: needs)
endforeach
