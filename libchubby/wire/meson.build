wire_lib = static_library('wire',
  files(
    'codec.c', 'fields_copy.c', 'fields_decode.c', 'fields_encode.c', 'lanes.c', 'message.c',
    'parts.c', 'path.c', 'replies.c', 'requests.c', 'sequencer.c', 'status.c', 'trials.c'),
  public_pb, status_pb[0],
  include_directories: [lib_inc, proto_inc], implicit_include_directories: false,
  dependencies: [nanopb_dep], pic: true)
wire_dep = declare_dependency(link_with: wire_lib, include_directories: lib_inc,
  dependencies: [base_dep, nanopb_dep])
