public_header = []
foreach name : ['chubby.h', 'chubby_hold.h', 'chubby_hold.hpp']
  public_header += import('fs').copyfile('..' / name)
endforeach
public_inc = include_directories('.')
