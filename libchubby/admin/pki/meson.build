# For the tool and the daemon; libchubby does without OpenSSL's certificates.
pki_lib = static_library('pki',
  files('certificate.c', 'pki.c', 'atomic_directory.c', 'subject.c'),
  include_directories: lib_inc, implicit_include_directories: false,
  dependencies: [wire_dep, crypto_dep])
pki_dep = declare_dependency(link_with: pki_lib, include_directories: lib_inc,
  dependencies: [wire_dep, crypto_dep])
