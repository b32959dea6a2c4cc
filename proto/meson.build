fs = import('fs')

# Generated files include <pb.h>, which newer packages of nanopb keep in a directory of its own.
nanopb_headers = []
if not cc.has_header('pb_encode.h')
  foreach directory : ['/usr/include/nanopb', '/usr/local/include/nanopb']
    if fs.is_dir(directory)
      nanopb_headers += include_directories(directory, is_system: true)
    endif
  endforeach
endif
# Debian builds libprotobuf-nanopb with PB_ENABLE_MALLOC: its users must define the same.
nanopb_args = ['-DPB_ENABLE_MALLOC=1']
nanopb_lib = cc.find_library('protobuf-nanopb', has_headers: 'pb_encode.h',
  header_include_directories: nanopb_headers, required: meson.is_subproject())
nanopb_plugin = find_program('protoc-gen-nanopb', required: meson.is_subproject())
pb_env = environment()
if nanopb_lib.found() and nanopb_plugin.found()
  protoc = find_program(fs.parent(nanopb_plugin.full_path()) / 'protoc', 'protoc')
  nanopb_dep = declare_dependency(dependencies: nanopb_lib, include_directories: nanopb_headers,
    compile_args: nanopb_args)
else
  nanopb = subproject('nanopb')
  nanopb_headers = nanopb.get_variable('headers')
  nanopb_plugin = nanopb.get_variable('plugin')
  nanopb_dep = declare_dependency(include_directories: nanopb_headers, compile_args: nanopb_args,
    link_with: static_library('nanopb', nanopb.get_variable('sources'),
      c_args: nanopb_args + '-w', include_directories: nanopb_headers, pic: true))
  # The plugin runs the python3 and the protoc in PATH, which must belong together.
  plugin_python = python
  if run_command(python, '-c', 'import google.protobuf', check: false).returncode() != 0
    plugin_python = find_program('/usr/bin/python3', 'python3')
    assert(run_command(plugin_python, '-c', 'import google.protobuf', check: false).returncode() == 0,
      'nanopb\'s generator needs the Python package protobuf')
  endif
  protoc = find_program(fs.parent(plugin_python.full_path()) / 'protoc', 'protoc')
  pb_env.prepend('PATH', fs.parent(plugin_python.full_path()), fs.parent(protoc.full_path()))
  # Parallel runs of the plugin would otherwise write the same file in its source directory.
  pb_env.set('NANOPB_PB2_TEMP_DIR', meson.current_build_dir())
endif

# protoc with nanopb's plugin, rather than nanopb_generator.py, which prefers an ancient
# grpc_tools when one is installed. Only the generated headers are used: libchubby/wire/fields.h
# reads and writes the plain structs by tables that take their field numbers from them.
protoc_nanopb = [protoc, '--plugin=protoc-gen-nanopb=' + nanopb_plugin.full_path()]
pb_target = {'output': ['@BASENAME@.pb.h', '@BASENAME@.pb.c'], 'env': pb_env}
proto_inc = include_directories('.')
# With a file's name below this directory. The directories are this project's own, also where it is
# part of another one.
pb_command = protoc_nanopb + ['-I' + meson.current_source_dir(),
  '--nanopb_out=' + meson.current_build_dir()]

subdir('chubby/v1')
subdir('chubby/internal')
if with_daemon
  subdir('grpc')
endif

# For tests that compare tables with what was generated.
proto_dep = declare_dependency(sources: [public_pb, internal_pb, status_pb[0]],
  include_directories: proto_inc, dependencies: nanopb_dep)
