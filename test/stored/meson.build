stored_reader = executable('read_nodes', 'read_nodes.c', '../cell/programs/want.c',
  include_directories: '../cell/programs', dependencies: chubby_dep)
test('stored', python, args: cell_run + files('stored_test.py'), suite: 'cell', timeout: 480,
  priority: 480, env: cell_env, depends: [chubbyd_exe, chubby_exe, stored_reader, cell_programs['clock_shim']])
