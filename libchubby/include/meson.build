public_header = []
foreach name : ['chubby.h', 'chubby_hold.h']
  public_header += import('fs').copyfile('..' / name)
endforeach
# As a source of the dependency, this header would make C projects need a C++ compiler.
configure_file(input: '../chubby_hold.hpp', output: 'chubby_hold.hpp', copy: true)
public_inc = include_directories('.')
