# The Python package. An interpreter cannot load a library that was built with sanitizers.
if get_option('b_sanitize') != 'none'
  subdir_done()
endif
python_needs = [libchubby, chubbyd_exe, chubby_exe, cell_programs['clock_shim']]
test('python-native', python, args: cell_run + files('native_test.py'), suite: 'abi', env: cell_env,
  depends: libchubby)
test('basic-python', python, args: [cell_run, files('threads_test.py'), 'nodes', 'exclusion'],
  suite: 'basic', timeout: 120, env: cell_env, depends: python_needs)
python_suites = {'servers': 'soak-clients'}
foreach name : ['manual', 'process', 'greenlets', 'backoff', 'waiters', 'barrier_restart', 'alike',
    'line_costs', 'exit', 'sharing', 'pytest_plugin']
  python_suites += {name: 'gate'}
endforeach
foreach name : ['threads', 'aio', 'process', 'faults', 'schedules', 'manual', 'migrating',
    'waiters', 'backoff', 'line_costs',
    'fenced_file', 'holds', 'sharing', 'greenlets', 'servers', 'alike', 'shards', 'cells', 'per_key',
    'reserve', 'safety', 'shutdown', 'callables', 'exit', 'barrier_restart', 'claims',
    'pools', 'outage', 'pytest_plugin', 'essentials', 'fenced_transaction', 'giving_up',
    'pickled', 'interpreters']
  test('python-' + name, python, args: cell_run + files(name + '_test.py'),
    suite: ['cell', python_suites.get(name, [])],
    timeout: 360, priority: 100, env: cell_env, depends: python_needs)
endforeach
foreach name : ['process', 'faults', 'sharing', 'servers', 'waiters']
  test('python-' + name + '-long', python, args: cell_run + files(name + '_test.py'),
    suite: ['cell', 'soak-clients'], timeout: 1800, env: cell_env + {'CHUBBY_TEST_LONG': '1'},
    depends: python_needs)
endforeach
test('python-line_costs-long', python, args: cell_run + files('line_costs_test.py'),
  suite: ['cell', 'soak-clients'], timeout: 300, env: cell_env + {'CHUBBY_TEST_LONG': '1'},
  depends: python_needs, is_parallel: false)
test('python-free-threaded', find_program(meson.current_source_dir() / 'free-threaded'),
  suite: ['cell', 'soak-clients'], timeout: 900, env: cell_env, depends: python_needs)
test('python-types', find_program(meson.current_source_dir() / 'check'), suite: 'lint',
  timeout: 300)
