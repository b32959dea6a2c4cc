# What every gRPC server has, so that common tools work with this one.
health_pb = custom_target('health_pb', input: 'health/v1/health.proto',
  kwargs: pb_target,
  command: protoc_nanopb + ['-I@CURRENT_SOURCE_DIR@/health/v1', '--nanopb_out=@OUTDIR@', '@INPUT@'])
reflection_pb = custom_target('reflection_pb', input: 'reflection/v1/reflection.proto',
  kwargs: pb_target,
  command: protoc_nanopb + ['-I@CURRENT_SOURCE_DIR@/reflection/v1', '--nanopb_out=@OUTDIR@', '@INPUT@'])
standard_pb = [health_pb[0], reflection_pb[0]]

# All that clients can call, described for those who have no .proto files.
served = ['chubby/v1/chubby.proto', 'chubby/v1/admin.proto', 'grpc/health/v1/health.proto',
  'grpc/reflection/v1/reflection.proto', 'grpc/reflection/v1alpha/reflection.proto']
descriptor_set = custom_target('descriptor_set', output: 'served.pb',
  depend_files: [public_proto, files('health/v1/health.proto', 'reflection/v1/reflection.proto',
    'reflection/v1alpha/reflection.proto')],
  command: [protoc, '-I' + meson.current_source_dir() / '..', '--include_imports',
    '--descriptor_set_out=@OUTPUT@'] + served)
descriptors_c = custom_target('descriptors', input: descriptor_set, output: 'descriptors.c',
  command: [python, files('../embed'), '@INPUT@', '@OUTPUT@'])
