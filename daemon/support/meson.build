support_lib = static_library('support', files('heap.c', 'log.c', 'log_limit.c', 'service.c',
    'limit_report.c', 'spare_time.c'),
  include_directories: [lib_inc, daemon_inc])
support_dep = declare_dependency(link_with: support_lib, include_directories: daemon_inc,
  dependencies: [base_dep, threads_dep])
