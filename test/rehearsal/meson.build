# The production rehearsal: see README.md. The runtimes of its clients cannot load sanitizers.
if sanitized
  subdir_done()
endif

rehearsal_needs = [chaos_needs, libchubby, lin_exe, conformance_clients['c'], fleet_holder]
alias_target('rehearsal-programs', rehearsal_needs)
test('rehearsal', find_program('run'), args: ['--minutes', '60'], suite: ['chaos', 'soak-rehearsal'],
  timeout: 5400, is_parallel: false, env: cell_env, depends: rehearsal_needs)
test('rehearsal-short', find_program('run'), args: ['--minutes', '20', '--seed', '1'],
  suite: ['chaos', 'gate'], timeout: 1500, is_parallel: false, env: cell_env,
  depends: rehearsal_needs)
test('rehearsal-planted', python, args: cell_run + files('planted_test.py'),
  suite: ['chaos', 'soak-planted'], timeout: 3600, is_parallel: false, env: cell_env,
  depends: rehearsal_needs)
test('rehearsal-verdict', python, args: cell_run + files('verdict_test.py'), suite: 'cell',
  timeout: 120, env: cell_env, depends: [libchubby, lin_exe])
test('rehearsal-tenant', python, args: cell_run + files('tenant_test.py'), suite: ['cell', 'soak-cell'],
  timeout: 600, env: cell_env, depends: [chaos_needs, libchubby])
