# Examples are programs that the tests run; the manual pages quote them.
example_lock = executable('example_lock', 'lock.c', dependencies: chubby_dep)
fenced_write = executable('fenced_write', 'fenced_write.c', 'fenced_table.c',
  dependencies: sqlite_dep)
paused_writer = executable('paused_writer', 'paused_writer.c', 'fenced_table.c',
  dependencies: [chubby_dep, sqlite_dep])
fenced_show = executable('fenced_show', 'fenced_show.c', 'fenced_table.c', dependencies: sqlite_dep)
example_programs = [example_lock]
foreach name : ['acl', 'acquire', 'barrier', 'cache', 'call', 'changes', 'claim', 'config',
    'connect', 'contenders', 'discovery', 'elect', 'election', 'error', 'fenced_file', 'get',
    'lock_all', 'multi', 'offer', 'open', 'per_key', 'queue', 'reload', 'semaphore', 'service',
    'shard_of', 'shards', 'standby', 'watch']
  example_programs += executable('example_' + name, name + '.c', dependencies: chubby_dep)
endforeach
libuv_dep = dependency('libuv', required: false)
if libuv_dep.found() and add_languages('cpp', required: false, native: false)
  example_programs += executable('example_standby_uv', 'standby_uv.cpp',
    dependencies: [chubby_dep, libuv_dep], override_options: ['cpp_std=c++17'])
endif
