# The differences between versions of gRPC: see compat/compat.h.
grpc_features = []
grpc_includes = '#include <grpc/grpc_security.h>\n'
if cc.has_header('grpc/credentials.h', dependencies: grpc_dep)
  grpc_features += '-DHAVE_GRPC_CREDENTIALS_H'
  grpc_includes += '#include <grpc/credentials.h>\n'
endif
foreach feature, statement : {
    'GRPC_SEPARATE_PROVIDERS': '(void)grpc_tls_credentials_options_set_root_certificate_provider',
    'GRPC_SPIFFE_BUNDLE_PATH': 'grpc_tls_certificate_provider_file_watcher_create(0, 0, 0, 0, 1)',
  }
  if cc.links(grpc_includes + 'int main(void) { @0@; }'.format(statement),
              dependencies: grpc_dep, name: feature)
    grpc_features += '-DHAVE_' + feature
  endif
endforeach
net_workarounds = []
if grpc_is_old
  net_workarounds = files('accept/listener_watch.c')
endif
net_grpc_dep = declare_dependency(compile_args: grpc_features, dependencies: grpc_dep)

net_lib = static_library('net',
  files(
    'listen.c', 'net.c', 'server.c',
    'accept/connections.c', 'accept/descriptors.c', 'accept/local.c', 'accept/local_count.c',
    'accept/local_relay.c', 'accept/naming_check.c', 'accept/plain_acceptor.c',
    'clients/call.c', 'clients/clients.c', 'clients/lane.c', 'clients/methods.c',
    'clients/probe.c', 'clients/stream.c',
    'compat/abseil.c', 'compat/compat.c', 'compat/release.c',
    'peers/certificates.c', 'peers/inbound.c', 'peers/joined_frame.c', 'peers/link.c',
    'peers/peer_provider.c', 'peers/peer_tls.c', 'peers/peer_trouble.c', 'peers/peers.c',
    'peers/refused_handshakes.c', 'peers/resolver.c',
    'queue/id_table.c', 'queue/payload.c', 'queue/posts.c', 'queue/queue.c'), net_workarounds,
  include_directories: [lib_inc, daemon_inc], implicit_include_directories: false,
  dependencies: [standard_dep, tls_dep, net_grpc_dep, threads_dep])
net_dep = declare_dependency(link_with: net_lib, include_directories: daemon_inc,
  dependencies: [standard_dep, tls_dep, codec_dep, wire_dep, net_grpc_dep, threads_dep])
