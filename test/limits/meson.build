# The most expensive case of each method and each kind of log entry: see `run`.
limits_exe = executable('limits',
  files('host.c', 'main.c', 'meter.c', 'rows_locks.c', 'rows_nodes.c', 'rows_operators.c',
    'rows_claims.c', 'rows_lines.c', 'rows_sessions.c', 'rows_znodes.c', 'scenes.c'),
  include_directories: [lib_inc, daemon_inc], dependencies: [engine_dep, wire_dep],
  c_args: cc.has_header('valgrind/callgrind.h') ? ['-DLIMITS_CALLGRIND'] : [])
# Sanitizers have costs of their own.
if get_option('b_sanitize') == 'none' and get_option('optimization') not in ['0', 'plain']
  test('limits', find_program('run'), args: [limits_exe], suite: ['limits', 'soak-scale'], timeout: 900,
    priority: 1)
  test('limits-full', find_program('run'), args: [limits_exe, '--full'],
    suite: ['limits', 'soak-scale'], timeout: 3600)
endif
