microhttpd_dep = dependency('libmicrohttpd')
web_files = custom_target('web_files', output: 'page_files.c',
  input: ['page/index.html', 'page/page.css', 'page/page.js', 'page/lists.js', 'page/locks.js',
    'page/sessions.js', 'page/space.js', 'page/waits.js'],
  command: [python, files('embed.py'), '@OUTPUT@', '@INPUT@'])
web_lib = static_library('web', files('lookups.c', 'metrics.c', 'status.c', 'trends.c', 'web.c'),
  files('https.c', 'local_host.c', 'metric_list.c', 'viewers.c'), web_files,
  include_directories: [lib_inc, daemon_inc], dependencies: [microhttpd_dep, threads_dep])
web_dep = declare_dependency(link_with: web_lib, dependencies: [base_dep, microhttpd_dep, tls_dep])
