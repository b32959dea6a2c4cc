# README.md describes the table. With CHUBBY_TEST_RELEASE=1, the test runs all of its cases.
test('entry-points', python, args: [cell_run, files('entry_points_test.py')], suite: 'cell',
  timeout: 1500, priority: 1000, env: cell_env, depends: [chubbyd_exe, chubby_exe, libchubby])

# The test compiles this driver itself. The linter needs its compiler flags.
if add_languages('cpp', required: false, native: false)
  executable('entry_points_driver', 'drivers/scene.cc', 'drivers/rows_c.cc',
    'drivers/rows_holds.cc', dependencies: [chubby_dep, threads_dep],
    override_options: ['cpp_std=c++20'], build_by_default: false)
endif
