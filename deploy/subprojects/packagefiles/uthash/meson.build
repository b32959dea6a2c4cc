project('uthash', version: '2.3.0', license: 'BSD-1-Clause')
headers = include_directories('src', is_system: true)
