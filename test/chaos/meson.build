# Real daemons under real faults: a minute in the release gate, ten minutes in the soak tests.
# The shim is loaded into programs that have no sanitizers, or their own, first.
chaos_shim = shared_library('chaos_shim', 'shim.c', 'shim_disk.c',
  dependencies: dependency('threads'),
  override_options: ['b_sanitize=none'])
chaos_needs = [chaos_shim, cell_programs['storm'], cell_programs['cache_storm'],
  cell_programs['holder'], fenced_write, chubbyd_exe, chubby_exe]
test('chaos', find_program('run'), args: ['--minutes', '1', '--seed', '1', '--need-world'],
  suite: ['chaos', 'gate'], timeout: 400, is_parallel: false, env: cell_env, depends: chaos_needs)
test('chaos-long', find_program('run'), args: ['--minutes', '10', '--need-world'],
  suite: ['chaos', 'soak-consensus'], timeout: 1200, is_parallel: false, env: cell_env,
  depends: chaos_needs)
# A replica that waits for its failed disk.
test('disk', python, args: cell_run + files('disk_test.py'), suite: 'cell', timeout: 200,
  priority: 200, env: cell_env, depends: [chaos_shim, chubbyd_exe, chubby_exe])
# The judge of the history of locks, judged by histories that lie.
test('chaos-past', python, args: cell_run + files('past_test.py'), suite: 'unit', env: cell_env)
