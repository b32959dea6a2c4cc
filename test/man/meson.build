# The manual pages.
test('manual', python, args: files('manual_test.py'), suite: 'tidy', timeout: 120,
  env: {'PYTHONDONTWRITEBYTECODE': '1'})
