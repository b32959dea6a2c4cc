# protoc with nanopb's plugin, rather than nanopb_generator.py, which prefers an ancient
# grpc_tools when one is installed. Only the generated headers are used: libchubby/wire/fields.h
# reads and writes the plain structs by tables that take their field numbers from them.
protoc = find_program('/usr/bin/protoc', 'protoc')
find_program('protoc-gen-nanopb')
proto_inc = include_directories('.')
# With a file's name below this directory. The directories are this project's own, also where it is
# part of another one.
pb_command = [protoc, '-I' + meson.current_source_dir(),
  '--nanopb_out=' + meson.current_build_dir()]

subdir('chubby/v1')
subdir('chubby/internal')
if with_daemon
  subdir('grpc')
endif

# For tests that compare tables with what was generated.
proto_dep = declare_dependency(sources: [public_pb, internal_pb, status_pb[0]],
  include_directories: proto_inc, dependencies: nanopb_dep)
