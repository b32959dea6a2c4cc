# The previous release's tests. Their clients cannot load a library that has sanitizers.
if not sanitized
  test('compat', python, args: cell_run + files('compat_test.py'), suite: ['cell', 'builds', 'gate'],
    timeout: 900, priority: 900, env: cell_env, depends: [chubbyd_exe, chubby_exe, libchubby])
endif
