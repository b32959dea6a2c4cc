net_lib = static_library('net',
  files('abseil.c', 'listen.c', 'net.c', 'server.c'),
  files('clients/call.c', 'clients/clients.c', 'clients/lane.c', 'clients/methods.c', 'clients/probe.c', 'clients/stream.c'),
  files('peers/certificates.c', 'peers/inbound.c', 'peers/joined_frame.c', 'peers/link.c', 'peers/peer_tls.c', 'peers/peer_trouble.c', 'peers/peers.c', 'peers/refused_handshakes.c', 'peers/resolver.c'),
  files('accept/connections.c', 'accept/listener_watch.c', 'accept/local.c', 'accept/local_count.c', 'accept/plain_acceptor.c'),
  files('queue/id_table.c', 'queue/payload.c', 'queue/posts.c', 'queue/queue.c'),
  include_directories: [lib_inc, daemon_inc], implicit_include_directories: false,
  dependencies: [standard_dep, tls_dep, grpc_dep, threads_dep])
net_dep = declare_dependency(link_with: net_lib, include_directories: daemon_inc,
  dependencies: [standard_dep, tls_dep, codec_dep, wire_dep, grpc_dep, threads_dep])
