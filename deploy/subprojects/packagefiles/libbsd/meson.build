# chubby uses only the macros of <bsd/sys/tree.h>, so nothing is compiled.
project('libbsd', version: '0.12.2', license: 'BSD-2-Clause')
headers = include_directories('include', is_system: true)
