# The previous release's tests. Their clients cannot load a library that has sanitizers.
if not sanitized
  test('compat', python, args: cell_run + files('compat_test.py'), suite: ['cell', 'builds'],
    timeout: 3600, priority: 900, env: cell_env, depends: [chubbyd_exe, chubby_exe, libchubby])
  # The compatibility policy also covers the programs of earlier releases.
  foreach version : ['0.7.0', '0.8.0']
    test('compat-' + version, python,
      args: [cell_run, files('compat_test.py'), '--release', version],
      suite: ['cell', 'nightly', 'builds'], timeout: 3600, env: cell_env,
      depends: [chubbyd_exe, chubby_exe, libchubby])
  endforeach
endif
