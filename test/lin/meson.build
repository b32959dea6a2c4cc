# Linearizability of what clients saw: a library for the tests, and a command that judges files.
lin_lib = static_library('lin', 'lin_judge.c', 'lin_model.c', 'lin_search.c', 'lin_text.c',
  include_directories: lib_inc, dependencies: base_dep)
lin_dep = declare_dependency(link_with: lin_lib, dependencies: base_dep,
  include_directories: include_directories('.'))
lin_exe = executable('lin', 'main.c', dependencies: lin_dep)

if cmocka_dep.found()
  test('lin', executable('lin_test', 'lin_test.c', 'brute.c', 'random.c',
      dependencies: [lin_dep, unit_dep],
      c_args: [unit_args, '-DLIN_HISTORIES="@0@"'.format(meson.current_source_dir() / 'histories.txt')]),
    suite: 'unit', timeout: 120)
endif
