# The real library under random calls and faults; see `run`.
random_sources = files('client.c', 'files.c', 'ledger.c', 'locks.c', 'watches.c')
random_client = executable('client', random_sources, include_directories: lib_inc,
  dependencies: [chubby_dep, base_dep, threads_dep])

# The same with planted bugs: copies of some sources replace those of the library.
random_table = files('mutants.txt')
random_mutant_files = run_command(mutate, random_table, check: true).stdout().strip().split('\n')
random_copies = []
random_inputs = []
foreach path : random_mutant_files
  random_copies += path.replace('/', '__')
  random_inputs += meson.project_source_root() / path
endforeach
random_mutated = custom_target('random-mutated', output: random_copies + ['mutants_planted.c'],
  input: random_table, depend_files: random_inputs,
  command: [mutate, '@INPUT@', meson.project_source_root(), '@OUTDIR@', random_mutant_files])
random_mutants = executable('client-mutants', 'planted.c', random_mutated,
  objects: random_client.extract_objects(random_sources), implicit_include_directories: false,
  include_directories: include_directories('../sim'), dependencies: chubby_client_dep)

if get_option('b_sanitize').contains('address')
  random_run = find_program(meson.current_source_dir() / 'run')
  random_needs = [random_client, chubbyd_exe, chubby_exe]
  test('random', random_run, args: ['--seconds', '60', '--seed', '1'], suite: 'checked',
    timeout: 120, priority: 600, env: cell_env, depends: random_needs)
  test('random-long', random_run, args: ['--seconds', '1800'], suite: ['checked', 'soak-sanitizers'],
    timeout: 2400, priority: 600, env: cell_env, depends: random_needs)
  test('random-mutants', random_run, args: ['--seconds', '600', '--seed', '1', '--mutants'],
    suite: ['checked', 'soak-planted'], timeout: 4500, priority: 600, env: cell_env,
    depends: [random_needs, random_mutants])
endif
