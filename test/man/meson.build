# The manual pages, and the programs that they quote.
test('manual', python, args: files('manual_test.py'), suite: 'tidy', timeout: 120,
  env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('examples', python, args: files('../cell/docs/examples_test.py'), suite: 'cell', timeout: 240,
  priority: 2, env: cell_env, depends: example_programs + [chubbyd_exe, chubby_exe])
