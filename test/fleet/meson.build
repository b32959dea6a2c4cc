# Lock holders as separate processes. test/bench/fleet uses the same holder.
fleet_holder = executable('holder', 'holder.c', include_directories: lib_inc,
  dependencies: [chubby_dep, threads_dep])
fleet_crowd = executable('crowd', 'crowd.c', include_directories: lib_inc,
  dependencies: [chubby_dep, threads_dep])
fleet_group = executable('holder_group', 'holder_group.c', include_directories: lib_inc,
  dependencies: [chubby_dep, threads_dep])
fleet_bystander = executable('bystander', 'bystander.c', include_directories: lib_inc,
  dependencies: [chubby_dep, threads_dep])
alias_target('fleet-programs', fleet_holder, fleet_group, fleet_bystander)
if not sanitized
  test('fleet', python, args: cell_run + files('fleet_test.py'), suite: ['cell', 'gate', 'alone'],
    timeout: 600, env: cell_env, depends: [chubbyd_exe, chubby_exe, fleet_holder])
  # Its relay carries 650 connections in Python threads, which needs both processors.
  test('fleet-firewall', python, args: cell_run + files('fleet_test.py') + ['forgotten_standbys'],
    suite: ['cell', 'soak-scale', 'alone'], timeout: 300, env: cell_env,
    depends: [chubbyd_exe, chubby_exe, fleet_holder])
endif
