tls_lib = static_library('tls',
  files(
    'acceptor.c', 'canary.c', 'client.c', 'connection.c', 'context.c', 'frames.c', 'handshake.c',
    'health.c', 'identify.c', 'identity.c', 'limits.c', 'md5.c', 'policy.c', 'ports.c', 'reason.c',
    'reload.c', 'self_test.c', 'sha1.c', 'stream.c', 'throttle.c',
    'certificates/certificate.c', 'certificates/chain.c', 'certificates/credentials.c',
    'certificates/subject.c', 'certificates/verify.c'),
  grpc_is_old ? files('window_updates.c') : [],
  include_directories: [lib_inc, daemon_inc], implicit_include_directories: false,
  dependencies: [openssl_dep, threads_dep])
tls_dep = declare_dependency(link_with: tls_lib, include_directories: daemon_inc,
  dependencies: [principals_dep, support_dep, openssl_dep, threads_dep])
