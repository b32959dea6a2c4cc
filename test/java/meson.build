# The Java library. Its tests build it with Maven, so `ninja` and `test/run` need no Java.
if sanitized
  subdir_done()
endif
java_needs = [chubbyd_exe, chubby_exe]
# The large groups would need too many JVMs.
java_shards = ['shards', 'ninth_worker', 'killed_master', 'hand_over', 'losses', 'paused',
  'name_is_taken', 'ends_by_itself', 'another_number', '--kind', 'java']
java_kind = cell_env + {'CHUBBY_TEST_KINDS': 'java'}
java_long = cell_env + {'CHUBBY_TEST_LONG': '1'}

test('java', python, args: cell_run + files('java_test.py'), suite: ['cell', 'builds'],
  timeout: 1500, priority: 1000, env: cell_env, depends: java_needs)
test('java-packaging', python, args: cell_run + files('packaging_test.py'),
  suite: ['cell', 'builds', 'soak-build'], timeout: 1200, env: cell_env, depends: java_needs)
test('java-lifecycle', python, args: cell_run + files('lifecycle_test.py'),
  suite: ['cell', 'builds', 'gate'], timeout: 1200, env: cell_env, depends: java_needs)
test('java-runtime', python, args: cell_run + files('runtime_test.py'),
  suite: ['cell', 'builds', 'soak-java'], timeout: 1200, env: cell_env, depends: java_needs)
test('java-shards', python, suite: ['cell', 'soak-java'], timeout: 900, env: java_kind,
  args: cell_run + ['shards', 'hand_over', 'losses', '--kind', 'java'], depends: java_needs)
java_isolation = [cell_run, 'shards_isolation', '--kind', 'java']
test('java-shards-isolation', python, suite: ['cell', 'soak-java'], timeout: 900, env: java_kind,
  args: [java_isolation, 'no_successor', 'failing_worker'],
  depends: [java_needs, cell_programs['idle_members']])
test('java-shards-isolation-long', python, suite: ['cell', 'soak-java'], timeout: 900, env: java_kind,
  args: java_isolation, depends: [java_needs, cell_programs['idle_members']])
# These also run Go workers.
test('java-go-shards', python, suite: ['cell', 'soak-java'], timeout: 900, env: cell_env,
  args: [cell_run, 'shards_ports'], depends: java_needs)
test('java-go-shards-long', python, suite: ['cell', 'soak-java'], timeout: 1800, env: java_long,
  args: [cell_run, 'shards_ports'],
  depends: [java_needs, cell_programs['shard_worker'], cell_programs['idle_members']])

test('java-leader-long', python, args: [cell_run, files('lifecycle_test.py'), 'leader'],
  suite: ['cell', 'soak-java'], timeout: 1200, env: java_long, is_parallel: false,
  depends: java_needs)
test('java-shards-long', python, args: cell_run + java_shards, suite: ['cell', 'soak-java'],
  timeout: 1800, env: java_kind + default_mode,
  depends: [java_needs, cell_programs['shard_worker']])
test('java-shards-storm', python, suite: ['cell', 'soak-java'], timeout: 1800, env: java_kind,
  args: [cell_run, 'shards_storm'], depends: [java_needs, libchubby, cell_programs['shard_worker']])
test('java-runtime-long', python, args: cell_run + files('runtime_test.py'),
  suite: ['cell', 'soak-java'], timeout: 1800, env: java_long, depends: java_needs)
test('java-long', python, args: cell_run + files('java_test.py'), suite: ['cell', 'soak-java'],
  timeout: 1800, env: java_long, depends: java_needs)

test('java-spring', python, args: cell_run + files('spring_test.py'), suite: ['cell', 'builds', 'soak-integrations'],
  timeout: 1200, env: cell_env, depends: java_needs)
test('java-spring-long', python, args: cell_run + files('spring_test.py'),
  suite: ['cell', 'soak-integrations'], timeout: 1800, env: java_long, depends: java_needs)
