# The tests' Python needs grpcio. That of test/virtualenv has it, or else the one beside its plugin.
pythons = [meson.project_source_root() / 'build/venv/bin/python3']
grpc_plugin = find_program('grpc_python_plugin', required: false)
if grpc_plugin.found()
  pythons += fs.parent(grpc_plugin.full_path()) / 'python3'
endif
python = find_program(pythons + 'python3')

# What all unit tests in C have. The compiler cannot know that a cmocka assertion that fails does not
# return. `NAME_test CASE...` runs single cases: see unit/cases.c.
# cmocka 2 deprecates assertions whose replacements Debian's version lacks.
unit_args = ['-Wno-null-dereference', '-Wno-deprecated-declarations']
unit_dep = declare_dependency(
  link_with: static_library('cases', 'unit/cases.c', dependencies: cmocka_dep, build_by_default: false),
  include_directories: include_directories('unit'),
  link_args: '-Wl,--wrap=_cmocka_run_group_tests', dependencies: cmocka_dep)

# Tests select a library with a planted bug, or that of another release, through LD_LIBRARY_PATH.
# Some linkers default to DT_RPATH, which would override that variable.
chubby_dep = declare_dependency(dependencies: chubby_dep, link_args: '-Wl,--enable-new-dtags')

# Programs with sanitizers are several times as slow, so their tests take fewer seeds.
sanitized = get_option('b_sanitize') != 'none'

# docs/testing.md describes the suites. CI omits `gate`, and the release gate omits `soak-PART`.
subdir('lin')
subdir('sim')
subdir('unit')
# Models contain no code of the product, so sanitizers have nothing to find there. The
# specifications repeat simulator runs that sanitizers see anyway.
if not sanitized
  subdir('model')
  subdir('spec')
endif
subdir('store')
subdir('fuzz')
subdir('bench')
subdir('limits')
subdir('cell')
subdir('stored')
subdir('random')
subdir('python')
subdir('go')
subdir('fleet')
subdir('conformance')
subdir('java')
subdir('access')
subdir('chaos')
subdir('rehearsal')
subdir('abi')
subdir('compat')
subdir('man')

test('results', python, args: cell_run + files('results_test.py'), suite: 'unit', env: cell_env,
  timeout: 120)
test('results-crash', python, args: cell_run + files('results_test.py') + ['crashed_replica'],
  suite: 'cell', env: cell_env, timeout: 120, depends: [chubbyd_exe, chubby_exe])

# test/kubernetes/tools installs what they need. A real cluster keeps two processors busy.
kubernetes_run = find_program(meson.current_source_dir() / 'kubernetes/run')
foreach name : ['chart', 'adoption', 'platforms', 'restore', 'resizing', 'rollout', 'security',
    'terminating']
  test('kubernetes-' + name, kubernetes_run, args: files('kubernetes' / name + '_test.py'),
    suite: ['cell', 'soak-containers', 'alone'], timeout: 1800, env: cell_env,
    depends: [chubbyd_exe, chubby_exe])
endforeach
# It builds the release image, which the tests above then find.
test('podman', kubernetes_run, args: files('kubernetes/podman_test.py'),
  suite: ['builds', 'soak-containers'], timeout: 1800, env: cell_env,
  depends: [chubbyd_exe, chubby_exe])
# The holders are the conformance drivers, which a sanitized build does not have.
if not sanitized
  foreach name, words : {
    'helm-down': '--deploy helm --fault down',
    'helm-partition': '--deploy helm --fault partition',
    'apply-down': '--deploy apply --fault down',
    'apply-partition': '--deploy apply --fault partition',
  }
    test('kubernetes-operations-' + name, kubernetes_run,
      args: files('kubernetes/operations_test.py') + words.split(),
      suite: ['cell', 'alone', 'soak-kubernetes'],
      timeout: 1800, env: cell_env,
      depends: [chubbyd_exe, chubby_exe, libchubby, conformance_clients['c']])
  endforeach
  test('kubernetes-nodes', kubernetes_run,
    args: files('kubernetes/nodes_test.py'),
    suite: ['cell', 'alone', 'soak-kubernetes'], timeout: 2400, env: cell_env,
    depends: [chubbyd_exe, chubby_exe, libchubby, conformance_clients['c']])
endif

# It takes the schemas from npm.
test('kubernetes', find_program(meson.current_source_dir() / 'kubernetes/check'),
  suite: ['unit', 'soak-containers'], timeout: 300)

test('tidy', python, args: [files('tidy'), meson.project_build_root()],
  depends: [paxos_lib, cell_lib, master_lib, race_lib, session_lib, znode_lib, admin_rules_lib],
  suite: 'tidy', timeout: 120)
# Sanitizers bring checks of their own, and change these.
if get_option('b_sanitize') == 'none' and get_option('optimization') not in ['0', 'plain']
  test('hardened', python,
    args: [files('hardened'), chubbyd_exe, chubby_exe, libchubby], suite: 'unit',
    env: {'GRPC_LIBRARY_DIRECTORY': ':'.join(grpc_dirs)})
endif
# Takes some minutes on all processors, so only `test/run --all` runs it.
test('lint', find_program(meson.current_source_dir() / 'lint'),
  args: meson.project_build_root(), suite: 'lint', timeout: 1500)
test('site', python, args: cell_run + files('site_test.py'), suite: 'lint', env: cell_env,
  timeout: 240)
