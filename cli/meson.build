# Options and settings are a library of their own, so that tests can link them.
cli_parse = static_library('cli_parse', files('bench_show.c', 'doctor_advice.c', 'moment.c',
    'multi_words.c', 'options.c', 'output.c', 'settings.c', 'suggest.c', 'wait_circles.c',
    'wait_graph.c'),
  include_directories: lib_inc, dependencies: [wire_dep, jansson_dep])
cli_parse_dep = declare_dependency(link_with: cli_parse,
  include_directories: [lib_inc, include_directories('.')],
  dependencies: [wire_dep, jansson_dep])

fence_scripts = custom_target('fence_scripts', output: 'fence_scripts.c',
  input: files('../deploy/fencing/mariadb.sql', '../deploy/fencing/postgresql.sql',
    '../deploy/fencing/redis.lua', '../deploy/fencing/sqlite.sql'),
  command: [find_program('/usr/bin/python3'), files('fence_scripts.py'), '@OUTPUT@', '@INPUT@'])

chubby_exe = executable('chubby',
  files('fence.c', 'fence_drivers.c', 'fence_file.c', 'fence_install.c', 'fence_locks.c',
    'fence_password.c', 'fence_sqlite.c', 'fence_url.c'), fence_scripts,
  files('deadlocks.c', 'history.c', 'history_limits.c', 'lock_list.c', 'party.c', 'waits_dot.c',
    'waits_show.c'),
  files('acl.c', 'atomic_file.c', 'backup.c', 'bench.c', 'commands.c', 'complete.c', 'connect.c',
    'descendants.c', 'doctor.c', 'forward.c', 'holding.c', 'leftovers.c',
    'lock_command.c', 'locks.c', 'main.c', 'member.c', 'multi.c', 'nested.c', 'nodes.c', 'once.c',
    'parent.c', 'pki.c', 'processes.c', 'remove.c', 'revoke.c', 'run.c', 'sessions.c', 'signal_witness.c',
    'signals.c', 'status.c', 'status_ask.c', 'status_members.c', 'stdin_owner.c', 'stop.c',
    'barrier.c', 'elect.c', 'holder.c', 'outer_locks.c', 'queue.c', 'slots.c', 'watch.c', 'watch_show.c'),
  dependencies: [cli_parse_dep, chubby_client_dep, pki_dep], install: true)
install_man('chubby.1')
subdir('completion')
