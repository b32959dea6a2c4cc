net_lib = static_library('net',
  files('abseil.c', 'clients/call.c', 'peers/certificates.c', 'clients/clients.c', 'accept/connections.c', 'queue/id_table.c', 'peers/inbound.c', 'peers/joined_frame.c', 'clients/lane.c', 'peers/link.c', 'listen.c', 'accept/listener_watch.c', 'accept/local.c', 'accept/local_count.c', 'net.c', 'queue/payload.c', 'peers/peer_tls.c', 'peers/peer_trouble.c', 'peers/peers.c', 'accept/plain_acceptor.c', 'queue/posts.c',
    'clients/probe.c', 'peers/refused_handshakes.c', 'peers/resolver.c', 'server.c', 'clients/stream.c'),
  include_directories: [lib_inc, daemon_inc], implicit_include_directories: false,
  dependencies: [standard_dep, tls_dep, grpc_dep, threads_dep])
net_dep = declare_dependency(link_with: net_lib, include_directories: daemon_inc,
  dependencies: [standard_dep, tls_dep, codec_dep, wire_dep, grpc_dep, threads_dep])
