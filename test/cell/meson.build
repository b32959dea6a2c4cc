# Real daemons on loopback, driven by the tools and by libchubby. Each NAME_test.py is a test;
# its clients in C stand beside it. programs/ and lib/ have what several folders share.
python = find_program('/usr/bin/python3')
shared_inc = include_directories('programs')
cell_worker = executable('worker', 'programs/worker.c',
  include_directories: [lib_inc, shared_inc], dependencies: [chubby_dep, threads_dep])
cell_several = executable('several',
  'files/several.c', 'files/several_check.c', 'files/several_locks.c',
  include_directories: [lib_inc, shared_inc], dependencies: [chubby_dep, threads_dep])
# Built without sanitizers: it is loaded into programs that have none, or their own, first.
clock_shim = shared_library('clock_shim', 'programs/clock_shim.c',
  override_options: ['b_sanitize=none'])
shelf_shim = shared_library('shelf_shim', 'storage/shelf_shim.c',
  override_options: ['b_sanitize=none'])
# No test loads it by itself: docs/testing.md says how to find races with it.
shared_library('stall_shim', 'programs/stall_shim.c', override_options: ['b_sanitize=none'])
cell_scripts = {}
foreach folder, names : {
  'cache': ['cache', 'cache_library'],
  'child': ['bare', 'keys', 'leftovers', 'wrapper'],
  'cli': ['cli', 'completion', 'doctor', 'scripts', 'sent_again', 'settings', 'terminal'],
  'costs': ['bounded', 'costs', 'scale'],
  'docs': ['examples', 'man', 'node', 'python', 'tour'],
  'events': ['events', 'watch'],
  'fencing': ['fence_storm', 'fences', 'fencing', 'nightly', 'updates'],
  'files': ['ephemeral', 'multi'],
  'library': ['async', 'beliefs', 'config', 'forks', 'guest'],
  'locks': ['dead_client', 'jobs', 'lock', 'mixed', 'owners', 'storm', 'storm_check', 'try', 'waits'],
  'monitoring': ['alarms', 'log', 'monitoring', 'web'],
  'network': ['away', 'distance', 'moves', 'names', 'peers', 'standard', 'two_cells', 'unreached'],
  'packaging': ['container', 'machines', 'packages', 'pip', 'quickstart', 'service', 'subproject', 'systemd'],
  'recipes': ['recipes'],
  'replication': ['catchup', 'clock', 'crowd', 'failover', 'members', 'snapshot', 'state', 'upgrade'],
  'security': ['access', 'bad_input', 'causes', 'pki', 'security', 'tls'],
  'storage': ['anew', 'backup', 'copies', 'damage', 'refusal'],
}
  foreach name : names
    cell_scripts += {name: files(folder / name + '_test.py')}
  endforeach
endforeach
cell_env = {
  'PYTHONPATH': meson.current_source_dir(),
  'CHUBBY_BUILD': meson.project_build_root(),
  'PYTHONDONTWRITEBYTECODE': '1',
}
# Most tests wait most of the time, and bear it when a master changes: some run at once. These
# need the machine for themselves, as do those of bad input: the suite `alone`, during which
# test/run has nothing else to do either.
cell_alone = ['catchup', 'dead_client', 'fencing', 'keys', 'mixed', 'snapshot']
# The longest begin first, and those come last.
cell_priority = {'failover': 2, 'lock': 2, 'members': 2, 'nightly': 2, 'python': 2, 'refusal': 2}
foreach name : cell_alone
  cell_priority += {name: 0}
endforeach
foreach name, seconds : {
  'tour': 120, 'fencing': 120, 'lock': 300, 'failover': 600, 'catchup': 600, 'snapshot': 300, 'tls': 120,
  'python': 180, 'refusal': 180, 'multi': 300, 'ephemeral': 300, 'clock': 180, 'doctor': 180, 'damage': 300,
  'copies': 240, 'distance': 180,
}
  test(name, python, args: cell_scripts[name],
    suite: name in cell_alone ? ['cell', 'alone'] : ['cell'], timeout: seconds,
    is_parallel: name not in cell_alone, priority: cell_priority.get(name, 1), env: cell_env,
    depends: [clock_shim, cell_worker, cell_several, chubbyd_exe, chubby_exe, fenced_write,
      fenced_show, paused_writer])
endforeach
# Stories of paused processes, by the rule of fencing and without it.
foreach name, stories : {'updates': 200, 'updates-long': 1000}
  test(name, python, args: [files('fencing/updates_test.py'), '--stories', stories.to_string()],
    suite: name == 'updates' ? ['cell'] : ['cell', 'nightly'], timeout: 180, priority: 1,
    env: cell_env, depends: [chubbyd_exe, chubby_exe])
endforeach
# The fences in real storage, each with its demo and a storm; two minutes of it in the nightly mode.
test('fences', python, args: files('fencing/fences_test.py'), suite: 'cell', timeout: 300, priority: 1,
  env: cell_env, depends: [libchubby, chubbyd_exe, chubby_exe])
foreach storage : ['postgresql', 'mariadb', 'redis', 'sqlite', 'file']
  foreach name, long : {'fence-storm-': '0', 'fence-storm-long-': '1'}
    test(name + storage, python, args: [files('fencing/fence_storm_test.py'), storage],
      suite: long == '1' ? ['cell', 'nightly'] : ['cell'], timeout: long == '1' ? 600 : 180,
      priority: 1, env: cell_env + {'CHUBBY_TEST_LONG': long}, depends: [chubbyd_exe, chubby_exe])
  endforeach
endforeach
# The library as other projects take it.
test('subproject', python, args: files('packaging/subproject_test.py'), suite: 'cell', timeout: 300,
  priority: 1, env: cell_env, depends: [chubbyd_exe, chubby_exe])
# It takes gRPC's client from npm.
test('node', python, args: files('docs/node_test.py'), suite: 'cell', timeout: 300, priority: 1,
  env: cell_env, depends: [chubbyd_exe, chubby_exe])
# The Python package as pip installs it.
test('pip', python, args: files('packaging/pip_test.py'), suite: 'cell', timeout: 300, priority: 1,
  env: cell_env, depends: [libchubby, chubbyd_exe, chubby_exe])
test('backup', python, args: files('storage/backup_test.py'), suite: 'cell', timeout: 300, priority: 1,
  env: cell_env, depends: [shelf_shim, cell_worker, chubbyd_exe, chubby_exe])
# The command line tool: its commands, completion in the shells, the examples of its manual page,
# its settings and the daemon's.
foreach name, seconds : {'access': 120, 'cli': 240, 'completion': 120, 'jobs': 60, 'log': 180, 'man': 180, 'pki': 60, 'sent_again': 120, 'service': 60, 'settings': 60, 'standard': 120, 'terminal': 60}
  test(name, python, args: cell_scripts[name], suite: 'cell', timeout: seconds,
    priority: 1, env: cell_env, depends: [chubbyd_exe, chubby_exe])
endforeach
# The status page in a browser; alerts and dashboard, whose names a replica must know.
foreach name, seconds : {'monitoring': 120, 'web': 180}
  test(name, python, args: cell_scripts[name], suite: 'cell', timeout: seconds,
    priority: 1, env: cell_env, depends: [chubbyd_exe, chubby_exe])
endforeach
test('scale', python, args: files('costs/scale_test.py'), suite: 'cell', timeout: 300, priority: 1,
  env: cell_env, depends: [bench_fill, chubbyd_exe, chubby_exe])
test('alarms', python, args: files('monitoring/alarms_test.py'), suite: 'cell', timeout: 240, priority: 1,
  env: cell_env, depends: [clock_shim, chubbyd_exe, chubby_exe])
# `chubby lock CMD` beside CMD: signals, exit status, who may stop whom.
cell_told = executable('told', 'child/told.c')
# It decides by moments who was told of a signal, and `keys` gives it no second chance.
foreach name, seconds : {'bare': 180, 'keys': 120, 'leftovers': 120, 'scripts': 120, 'wrapper': 180}
  test(name, python, args: cell_scripts[name],
    suite: name in cell_alone ? ['cell', 'alone'] : ['cell'], timeout: seconds,
    is_parallel: name not in cell_alone, priority: cell_priority.get(name, 1), env: cell_env,
    depends: [cell_told, chubbyd_exe, chubby_exe])
endforeach
# The service as systemd runs it; status 77 where there can be none.
test('systemd', python, args: files('packaging/systemd_test.py'), suite: 'cell', timeout: 180, priority: 1,
  env: cell_env, depends: [chubbyd_exe, chubby_exe])
foreach group : ['descriptors', 'cases', 'rim']
  test('bad-input-' + group, python, args: [files('security/bad_input_test.py'), group],
    suite: ['cell', 'alone'], timeout: 120, is_parallel: false, env: cell_env,
    depends: [chubbyd_exe, chubby_exe])
endforeach
# The first release, built from the history: what runs in a cell that is being upgraded. It needs a
# library that this version does not; without it the tests with that release are skipped.
release_build = meson.current_build_dir() / 'release-a9507f1.build'
release = []
if dependency('inih', required: false).found()
  release = custom_target('release-a9507f1', output: 'release-a9507f1', console: true,
    command: [find_program(meson.current_source_dir() / 'release'), meson.project_source_root(), 'a9507f1', '@OUTPUT@',
      'daemon/chubbyd', 'cli/chubby'])
endif
# Many clients whose histories a checker judges, and the checker judged by bad histories.
cell_storm = executable('storm',
  'locks/storm.c', 'locks/storm_async.c', 'locks/storm_calls.c',
  'locks/storm_several.c', 'programs/history.c',
  include_directories: [lib_inc, shared_inc], dependencies: [chubby_dep, base_dep, threads_dep])
cell_holder = executable('holder', 'programs/holder.c', 'programs/history.c',
  include_directories: [lib_inc, shared_inc], dependencies: [chubby_dep])
test('storm-check', python, args: files('locks/storm_check_test.py'), suite: 'unit', env: cell_env)
foreach name, seconds : {'storm': 400, 'mixed': 300, 'dead_client': 300, 'members': 500,
  'nightly': 200}
  test(name, python, args: cell_scripts[name],
    suite: name in cell_alone ? ['cell', 'alone'] : ['cell'], timeout: seconds,
    is_parallel: name not in cell_alone, priority: cell_priority.get(name, 1), env: cell_env,
    depends: [cell_storm, cell_holder, fenced_write, chubbyd_exe, chubby_exe])
endforeach
test('members-networks', python, args: [files('replication/members_test.py'), '--networks', 'replaced', 'replaced_and_killed'],
  suite: ['cell', 'nightly'], timeout: 300, env: cell_env,
  depends: [cell_storm, chubbyd_exe, chubby_exe])
# Watches of the library.
cell_events = executable('events', 'events/events.c', 'events/events_cell.c',
  'events/events_ends.c', 'events/events_kinds.c', 'events/events_slow.c',
  'programs/waiter.c', 'programs/want.c', include_directories: shared_inc,
  dependencies: [chubby_dep, threads_dep])
test('upgrade', python, args: files('replication/upgrade_test.py'), suite: 'cell', timeout: 300, priority: 2,
  env: cell_env, depends: [release, cell_events, cell_storm, cell_worker, chubbyd_exe, chubby_exe])
# The same with the last release, whose cells have the second format. The test builds it.
test('upgrade-last', python,
  args: [files('replication/upgrade_test.py'), 'replaced', 'numbered_nodes', 'snapshots', 'watches', 'made_anew'],
  suite: ['cell', 'nightly'], timeout: 1200, env: cell_env + {'CHUBBY_TEST_RELEASE': 'df6f298'},
  depends: [cell_events, cell_storm, cell_worker, chubbyd_exe, chubby_exe])
# Endless coming and going; half an hour of it in the nightly mode.
cell_come_and_go = executable('come_and_go', 'costs/come_and_go.c',
  include_directories: [lib_inc, shared_inc], dependencies: chubby_dep)
foreach name, seconds : {'bounded': 45, 'bounded-long': 1800}
  test(name, python, args: [files('costs/bounded_test.py'), '--seconds', seconds.to_string()],
    suite: name == 'bounded' ? ['cell'] : ['cell', 'nightly'], timeout: seconds + 120, priority: 1,
    env: cell_env, depends: [cell_come_and_go, chubbyd_exe, chubby_exe])
endforeach
# Events: chubby watch, and sessions that watch.
cell_watchers = executable('watchers', 'events/watchers.c',
  include_directories: [lib_inc, shared_inc], dependencies: [chubby_dep, threads_dep])
foreach name, long : {'watch': '0', 'watch-long': '1'}
  test(name, python, args: files('events/watch_test.py'),
    suite: name == 'watch' ? ['cell'] : ['cell', 'nightly'], timeout: long == '1' ? 1800 : 300,
    priority: 1, env: cell_env + {'CHUBBY_TEST_LONG': long},
    depends: [cell_watchers, libchubby, chubbyd_exe, chubby_exe])
endforeach
# The clients' caches. The long run holds times to their bounds, so it needs the machine.
cell_cacher = executable('cacher', 'cache/cacher.c', dependencies: [chubby_dep, threads_dep])
cell_cache_storm = executable('cache_storm', 'cache/cache_storm.c', 'programs/history.c',
  include_directories: [lib_inc, shared_inc], dependencies: [chubby_dep, base_dep, threads_dep])
foreach name, long : {'cache': '0', 'cache-long': '1'}
  test(name, python, args: files('cache/cache_test.py'),
    suite: name == 'cache' ? ['cell'] : ['cell', 'alone', 'nightly'], is_parallel: name == 'cache',
    timeout: long == '1' ? 900 : 240, priority: 1, env: cell_env + {'CHUBBY_TEST_LONG': long},
    depends: [release, cell_cacher, cell_cache_storm, chubbyd_exe, chubby_exe])
endforeach
# Calls without waiting, and what is left of a connection.
cell_async = executable('async',
  'library/async.c', 'library/async_blocked.c', 'library/async_callbacks.c',
  'library/async_ends.c', 'library/async_queue.c', 'library/async_reasons.c',
  'library/async_storm.c', 'programs/waiter.c', 'programs/want.c',
  include_directories: [lib_inc, shared_inc], dependencies: [chubby_dep, threads_dep])
test('async', python, args: files('library/async_test.py'), suite: 'cell', timeout: 300,
  priority: 1, env: cell_env, depends: [cell_async, chubbyd_exe, chubby_exe])

test('events', python, args: files('events/events_test.py'), suite: 'cell', timeout: 300, priority: 1,
  env: cell_env, depends: [cell_events, chubbyd_exe, chubby_exe])

# Locks that nobody wants to wait for; the same program is the client of replicas whose state is wrong.
cell_try = executable('try', 'locks/try.c', include_directories: [lib_inc, shared_inc], dependencies: chubby_dep)
foreach name : ['state', 'try']
  test(name, python, args: cell_scripts[name], suite: 'cell', timeout: 240, priority: 1,
    env: cell_env, depends: [cell_try, chubbyd_exe, chubby_exe])
endforeach

# Programs around the library: they fork, have no threads left, count their memory.
cell_beliefs = executable('beliefs', 'library/beliefs.c', dependencies: [chubby_dep, threads_dep])
test('beliefs', python, args: files('library/beliefs_test.py'), suite: 'cell', timeout: 240, priority: 1,
  env: cell_env, depends: [cell_beliefs, chubbyd_exe, chubby_exe])
cell_forks = executable('forks', 'library/forks.c', dependencies: chubby_dep)
foreach name : ['causes', 'forks']
  test(name, python, args: cell_scripts[name], suite: 'cell', timeout: 300,
    priority: 1, env: cell_env, depends: [cell_forks, chubbyd_exe, chubby_exe])
endforeach

cell_guest = executable('guest', 'library/guest.c', 'library/guest_ends.c',
  'library/guest_locks.c', 'library/guest_system.c',
  dependencies: [chubby_dep, threads_dep])
test('guest', python, args: files('library/guest_test.py'), suite: 'cell', timeout: 300, priority: 1,
  env: cell_env, depends: [cell_guest, chubbyd_exe, chubby_exe])

# The recipes. Their program is linked with the library's parts, so that it can count its requests.
cell_recipes = executable('recipes', 'recipes/recipes.c', dependencies: chubby_client_dep,
  link_args: ['-Wl,--wrap=chubby_read_dir_finish', '-Wl,--wrap=chubby_acquire_start',
    '-Wl,--wrap=chubby_open_start'])
foreach name, arguments : {'recipes': [], 'recipes-long': ['--seconds', '120', 'many_jobs', 'storm', 'patience']}
  test(name, python, args: [files('recipes/recipes_test.py'), arguments],
    suite: name == 'recipes' ? ['cell'] : ['cell', 'nightly'], timeout: 1200, priority: 1,
    env: cell_env, depends: [cell_recipes, chubbyd_exe, chubby_exe])
endforeach

# The library's cache. Its program is linked with the library's parts, so that it can count its
# messages, and hold a thread in the store of copies.
cell_cache_library = executable('cache_library', 'cache/cache_library.c',
  'cache/cache_library_kinds.c', 'cache/cache_library_life.c', 'programs/want.c',
  include_directories: shared_inc, dependencies: chubby_client_dep,
  link_args: ['-Wl,--wrap=transport_send', '-Wl,--wrap=copies_find', '-Wl,--wrap=copies_have_readers'])
test('cache_library', python, args: files('cache/cache_library_test.py'), suite: 'cell', timeout: 300,
  priority: 1, env: cell_env, depends: [cell_cache_library, chubbyd_exe, chubby_exe])

# Settings of a connection as text.
test('config', python, args: files('library/config_test.py'), suite: 'cell', timeout: 120, priority: 1,
  env: cell_env, depends: [example_programs, chubbyd_exe, chubby_exe])

# Names that live, in a network of their own; an outage of five minutes in the nightly mode.
foreach name, outage_s : {'names': '15', 'names-long': '300'}
  test(name, python, args: files('network/names_test.py'),
    suite: name == 'names' ? ['cell'] : ['cell', 'nightly'], timeout: 600, priority: 2,
    env: cell_env + {'CHUBBY_OUTAGE_S': outage_s},
    depends: [cell_holder, cell_forks, chubbyd_exe, chubby_exe])
endforeach
# Cells that were deleted and made again at their old addresses, and several that have one name.
foreach name : ['anew', 'two_cells']
  test(name, python, args: cell_scripts[name], suite: 'cell', timeout: 240,
    priority: 1, env: cell_env, depends: [chubbyd_exe, chubby_exe])
endforeach
# Clients that are not beside their cell.
test('away', python, args: files('network/away_test.py'), suite: 'cell', timeout: 200,
  priority: 1, env: cell_env, depends: [cell_holder, chubbyd_exe, chubby_exe])

test('unreached', python, args: files('network/unreached_test.py'), suite: 'cell', timeout: 240,
  priority: 1, env: cell_env, depends: [cell_worker, chubbyd_exe, chubby_exe])

# Replicas that know each other by name, in a network of their own, and some far from each other;
# and some that are not where the cell expects them.
foreach name, seconds : {'peers': 120, 'moves': 180}
  test(name, python, args: cell_scripts[name], suite: 'cell', timeout: seconds,
    priority: 1, env: cell_env, depends: [cell_holder, chubbyd_exe, chubby_exe])
endforeach

# The commands of docs/security.md, in a network of their own.
test('security', python, args: files('security/security_test.py'), suite: 'cell', timeout: 180, priority: 1,
  env: cell_env, depends: [chubbyd_exe, chubby_exe])

# In clean roots: the packages and the container, by docs/install.md, and the first commands of
# README.md, on each Debian that it names.
foreach name : ['container', 'machines', 'packages']
  test(name, python, args: cell_scripts[name], suite: ['cell', 'nightly'], timeout: 3600,
    env: cell_env, depends: bench_driver)
endforeach

# It builds in the project's build/, so that is where it can be tested.
if meson.project_build_root() == meson.project_source_root() / 'build'
  test('quickstart', python, args: files('packaging/quickstart_test.py'), suite: ['cell', 'alone'],
    timeout: 180, is_parallel: false, env: cell_env,
    depends: [chubbyd_exe, chubby_exe, fenced_write])
endif

# What an operation costs, in counts. Sanitizers have costs of their own.
if get_option('b_sanitize') == 'none'
  test('crowd', python, args: files('replication/crowd_test.py'), suite: 'cell', timeout: 300, priority: 1,
    env: cell_env, depends: [bench_driver, chubbyd_exe, chubby_exe])
  test('costs', python, args: files('costs/costs_test.py'), suite: 'cell', timeout: 300, priority: 1,
    env: cell_env, depends: [bench_driver, bench_costs, bench_session_costs, chubbyd_exe, chubby_exe])
endif

# Of all these a selection for builds with sanitizers, shortened: what a sanitizer says of any
# program fails its test (reports.py).
if get_option('b_sanitize') != 'none'
  checked_needs = [cell_worker, cell_several, cell_storm, cell_async, fenced_write, fenced_show,
    paused_writer, cell_events, cell_cache_library, chubbyd_exe, chubby_exe]
  alias_target('checked', checked_needs)
  foreach name, how : {
    'async': [[], {}],
    'backup': [['one_revision', 'by_the_clock'], {}],
    'bad-input-cases': [['cases'], {}],
    'bad-input-descriptors': [['descriptors'], {}],
    'bad-input-rim': [['rim'], {}],
    'cache_library': [['files', 'names', 'limit', 'handles', 'threads', 'disconnect'], {}],
    'cli': [[], {}],
    'ephemeral': [['two_handles', 'crash'], {}],
    'events': [[], {}],
    'failover': [['kill_masters', 'kill_two'], {'CHUBBY_TEST_KILLS': '4'}],
    'lock': [[], {'CHUBBY_TEST_LOCKS': '32'}],
    'multi': [[], {}],
    'snapshot': [['under_load'], {'CHUBBY_TEST_FILES': '20'}],
    'storm': [['--kills', '3'], {}],
    'tour': [[], {}],
  }
    of_bad_input = name.startswith('bad-input')
    script = of_bad_input ? 'bad_input' : name
    test('checked-' + name, python, args: [cell_scripts[script], how[0]],
      suite: 'checked', timeout: 400, is_parallel: not of_bad_input,
      priority: of_bad_input ? 0 : 1, env: cell_env + how[1],
      depends: checked_needs)
  endforeach
endif
test('owners', python, args: files('locks/owners_test.py'), suite: 'cell', timeout: 120, env: cell_env,
  depends: [example_programs, chubbyd_exe, chubby_exe])
# Python cannot load a library that was built with sanitizers, so those builds run the other cases.
test('waits', python, suite: 'cell', timeout: 180, env: cell_env,
  args: [files('locks/waits_test.py'), get_option('b_sanitize') == 'none' ? []
    : ['nested', 'other_cell', 'in_pages', 'hostile', 'ends', 'limits']],
  depends: [example_programs, chubbyd_exe, chubby_exe])
