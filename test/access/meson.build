# Who may call what: proto/chubby/v1/README.md, the master and the protocol agree.
if cmocka_dep.found()
  matrix_exe = executable('matrix', 'matrix.c', include_directories: [lib_inc, daemon_inc],
    c_args: unit_args, dependencies: [fixtures['master'], cmocka_dep])
  test('access-methods', python, args: [files('check'), meson.project_build_root()],
    suite: 'unit', depends: matrix_exe, timeout: 60)
endif
