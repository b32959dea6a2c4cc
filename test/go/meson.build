# The client for Go. Its tests build it themselves, so that nothing else needs Go.
if sanitized
  subdir_done()
endif
go_needs = [chubbyd_exe, chubby_exe]
go_kinds = cell_env + {'CHUBBY_TEST_KINDS': 'go'}
test('go', python, args: [cell_run, files('go_test.py')], suite: ['cell', 'builds'], timeout: 1500,
  priority: 1200, env: cell_env, depends: go_needs)
# With the race detector, the handshakes of 110 clients in one process need a whole processor.
test('go-crowd', python, args: [cell_run, files('go_test.py'), 'crowd'],
  suite: ['cell', 'alone', 'gate'], timeout: 300, env: cell_env, depends: go_needs)
test('go-staticcheck', python, args: [cell_run, files('go_test.py'), 'staticcheck'], suite: 'lint',
  timeout: 1140, priority: 1200, env: cell_env)
test('go-shards', python, suite: 'cell', timeout: 120, env: go_kinds, depends: go_needs,
  args: [cell_run, 'shards', 'hand_over', 'losses', 'name_is_taken', '--kind', 'go'])
test('go-long', python, args: [cell_run, files('go_test.py')], suite: ['cell', 'soak-clients'],
  timeout: 3600, env: cell_env + {'CHUBBY_TEST_LONG': '1'}, depends: go_needs)
# Without the nightly mode, which expects the grace period of libchubby.
test('go-shards-long', python, suite: ['cell', 'soak-clients'], timeout: 1800,
  env: go_kinds + default_mode, args: [cell_run, 'shards', '--kind', 'go'],
  depends: [go_needs, cell_programs['shard_worker'], cell_programs['idle_members']])
test('go-shards-storm', python, suite: ['cell', 'soak-clients'], timeout: 1800, env: go_kinds,
  args: [cell_run, 'shards_storm'], depends: [go_needs, libchubby, cell_programs['shard_worker']])
go_isolation = [cell_run, 'shards_isolation', '--kind', 'go']
test('go-shards-isolation', python, suite: ['cell', 'soak-clients'], timeout: 900, env: go_kinds,
  args: [go_isolation, 'crash_loop', 'no_successor', 'failing_worker'],
  depends: [go_needs, cell_programs['idle_members']])
test('go-shards-isolation-long', python, suite: ['cell', 'soak-clients'], timeout: 900, env: go_kinds,
  args: go_isolation, depends: [go_needs, cell_programs['idle_members']])
test('discovery-traffic', python, args: [cell_run, files('discovery_traffic_test.py')],
  suite: ['cell', 'soak-clients', 'alone'], timeout: 900, env: cell_env, depends: go_needs)
