# chubby compiles these sources itself, so that they get its hardening options.
project('nanopb', version: '0.4.9.1', license: 'Zlib')
sources = files('pb_common.c', 'pb_decode.c', 'pb_encode.c')
headers = include_directories('.', is_system: true)
plugin = find_program(meson.current_source_dir() / 'generator/protoc-gen-nanopb')
