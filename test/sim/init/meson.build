# The making of a cell; world.h says how it is simulated.
init_sources = files('admin.c', 'advice.c', 'checks.c', 'machine.c', 'net.c', 'world.c')
sim_init_exe = executable('sim-init', 'main.c', init_sources,
  dependencies: [blank_dep, chubby_admin_dep])

init_cores = ['daemon/blank/blank.c', 'libchubby/admin/cell_init.c']
init_mutated = custom_target('init-mutated', input: 'mutants.txt',
  output: ['daemon__blank__blank.c', 'libchubby__admin__cell_init.c', 'mutants_planted.c'],
  depend_files: files('../../..' / init_cores[0], '../../..' / init_cores[1]),
  command: [mutate, '@INPUT@', meson.project_source_root(), '@OUTDIR@', init_cores])
sim_init_mutants_exe = executable('sim-init-mutants', 'main.c', init_mutated,
  objects: sim_init_exe.extract_objects(init_sources), c_args: '-DSIM_MUTANTS',
  include_directories: [daemon_inc, include_directories('..')], dependencies: admin_rules_dep)

test('sim-init', sim_init_exe, args: sanitized ? '4000' : '12000', suite: ['sim', 'slow'], timeout: 120)
test('sim-init-mutants', sim_init_mutants_exe, args: '10000', suite: ['sim', 'slow'], timeout: 300)
