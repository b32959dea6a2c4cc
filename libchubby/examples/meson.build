# Examples are programs that the tests run; the manual pages quote them.
example_lock = executable('example_lock', 'lock.c', dependencies: chubby_dep)
fenced_write = executable('fenced_write', 'fenced_write.c', 'fenced_table.c',
  dependencies: sqlite_dep)
paused_writer = executable('paused_writer', 'paused_writer.c', 'fenced_table.c',
  dependencies: [chubby_dep, sqlite_dep])
fenced_show = executable('fenced_show', 'fenced_show.c', 'fenced_table.c', dependencies: sqlite_dep)
example_programs = [example_lock]
foreach name : ['acl', 'acquire', 'cache', 'call', 'changes', 'config', 'connect', 'contenders', 'elect', 'error', 'get', 'lock_all', 'multi', 'open', 'standby', 'watch']
  example_programs += executable('example_' + name, name + '.c', dependencies: chubby_dep)
endforeach
foreach name : ['barrier', 'election', 'queue', 'reload', 'semaphore']
  example_programs += executable('example_' + name, name + '.c', dependencies: chubby_dep)
endforeach
example_programs += executable('example_offer', 'offers/offer.c', dependencies: chubby_dep)
foreach name : ['shard_of', 'shards']
  example_programs += executable('example_' + name, 'shards' / name + '.c', dependencies: chubby_dep)
endforeach
example_programs += executable('example_per_key', 'per_key/per_key.c', dependencies: chubby_dep)
example_programs += executable('example_claim', 'claims/claim.c', dependencies: chubby_dep)
example_programs += executable('example_discovery', 'discovery/discovery.c', dependencies: chubby_dep)
libuv_dep = dependency('libuv', required: false)
if libuv_dep.found() and add_languages('cpp', required: false, native: false)
  example_programs += executable('example_standby_uv', 'cpp/standby_uv.cpp',
    dependencies: [chubby_dep, libuv_dep], override_options: ['cpp_std=c++17'])
endif
