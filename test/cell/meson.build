# Real daemons on loopback, driven by the tools and by libchubby. Each NAME_test.py is a test, and
# `run` runs its cases. Its clients in C stand beside it; programs/ and ../lib/ are shared.
cell_run = files('run')
cell_env = {'CHUBBY_BUILD': meson.project_build_root(), 'PYTHONDONTWRITEBYTECODE': '1'}
default_mode = {'CHUBBY_TEST_NIGHTLY': '0', 'CHUBBY_TEST_RELEASE': '0'}

cell_programs = {'bench_costs': bench_costs, 'bench_driver': bench_driver, 'bench_fill': bench_fill,
  'bench_floor': bench_floor, 'bench_session_costs': bench_session_costs,
  'examples': example_programs + [fenced_write, fenced_show, paused_writer]}
cell_waiter = ['programs/waiter.c', 'programs/want.c']
foreach name, sources : {
  'async': ['library/async.c', 'library/async_blocked.c', 'library/async_callbacks.c',
    'library/async_ends.c', 'library/async_queue.c', 'library/async_reasons.c',
    'library/async_storm.c', cell_waiter],
  'beliefs': 'library/beliefs.c',
  'cacher': 'cache/cacher.c',
  'claim_crowd': ['claims/claim_crowd.c', 'programs/want.c'],
  'come_and_go': 'costs/come_and_go.c',
  'one_off': ['costs/one_off.c', 'programs/want.c'],
  'events': ['events/events.c', 'events/events_cell.c', 'events/events_ends.c',
    'events/events_kinds.c', 'events/events_slow.c', cell_waiter],
  'forks': 'library/forks.c',
  'guest': ['library/guest.c', 'library/guest_ends.c', 'library/guest_locks.c',
    'library/guest_system.c'],
  'fence_calls': ['fencing/files/calls.c', 'programs/want.c'],
  'fence_counter': 'fencing/files/counter.c',
  'hold_orders': ['holds/orders.c', 'programs/want.c'],
  'holder': ['programs/holder.c', 'programs/history.c'],
  'reap_holder': ['reap/holders/holder.c', 'programs/want.c'],
  'shard_worker': ['shards/shard_worker.c', 'programs/want.c'],
  'idle_members': ['shards/idle_members.c', 'programs/want.c'],
  'several': ['files/several.c', 'files/several_check.c', 'files/several_locks.c',
    'files/several_unanswered.c'],
  'try': 'locks/try.c',
  'watchers': 'events/watchers.c',
  'worker': 'programs/worker.c',
}
  cell_programs += {name: executable(name, sources, include_directories: [lib_inc, 'programs'],
    dependencies: [chubby_dep, threads_dep])}
endforeach
foreach name, sources : {
  'cache_storm': 'cache/cache_storm.c',
  'storm': ['locks/storm.c', 'locks/storm_async.c', 'locks/storm_calls.c', 'locks/storm_several.c'],
}
  cell_programs += {name: executable(name, sources, 'programs/history.c',
    include_directories: [lib_inc, 'programs'], dependencies: [chubby_dep, base_dep, threads_dep])}
endforeach
cell_programs += {'cancellations': executable('cancellations', 'costs/cancellations.c',
  dependencies: cell_dep)}
cell_programs += {'told': executable('told', 'child/told.c')}
# The header is not checked: Meson caches that failure, even after the package is installed.
zookeeper_mt = cc.find_library('zookeeper_mt', required: false)
cell_programs += {'zookeeper_client': zookeeper_mt.found() ? executable('zookeeper_client',
  'zookeeper/clients/client.c', dependencies: [zookeeper_mt, threads_dep]) : []}
hold_libpq = dependency('libpq', method: 'pkg-config', include_type: 'system', required: false)
cell_programs += {'hold_invoices': hold_libpq.found() ? executable('hold_invoices',
  'holds/invoices.c', 'programs/want.c', include_directories: 'programs',
  dependencies: [chubby_dep, hold_libpq]) : []}

# These are linked with the library's parts, so that they can count its messages and hold its threads.
cell_programs += {
  'cache_library': executable('cache_library', 'cache/cache_library.c',
    'cache/cache_library_kinds.c', 'cache/cache_library_life.c', 'programs/want.c',
    include_directories: 'programs', dependencies: chubby_client_dep,
    link_args: '-Wl,--wrap=transport_send,--wrap=copies_find,--wrap=copies_have_readers'),
  'claim_library': executable('claim_library', 'claims/claim_library.c',
    dependencies: chubby_client_dep),
  'hold_contract': executable('hold_contract', 'holds/contract.c', 'programs/want.c',
    include_directories: 'programs', dependencies: chubby_client_dep),
  'hold_costs': executable('hold_costs', 'holds/costs.c', 'programs/want.c',
    include_directories: 'programs', dependencies: chubby_client_dep,
    link_args: '-Wl,--wrap=transport_send'),
  'per_key': executable('per_key', 'locks/per_key.c', dependencies: chubby_client_dep,
    link_args: '-Wl,--wrap=transport_send'),
  'recipes': executable('recipes', 'recipes/recipes.c', dependencies: chubby_client_dep,
    link_args: ['-Wl,--wrap=chubby_read_dir_finish', '-Wl,--wrap=chubby_acquire_start',
      '-Wl,--wrap=chubby_open_start', '-Wl,--wrap=chubby_open_locked_start']),
}

# Shims have no sanitizers: they are loaded into programs that have none, or their own, first.
# stall_shim slows the disks of lib/gray.py; docs/testing.md says how to find races with it.
foreach name, folder : {'cleanup_shim': 'security', 'clock_shim': 'programs',
    'nfs_shim': 'fencing/files', 'no_sync_shim': 'storage/power', 'peer_name_shim': 'security',
    'rename_shim': 'fencing/files', 'shelf_shim': 'storage', 'stall_shim': 'programs'}
  cell_programs += {name: shared_library(name, folder / name + '.c',
    override_options: ['b_sanitize=none'])}
endforeach

cell_programs += {'hung_disk_shim': shared_library('hung_disk_shim', 'reap/hung_disk_shim.c',
  override_options: ['b_sanitize=none'])}

# A row has the test's name, its suites, its timeout in seconds, the programs that it needs beside
# the daemon, the tool and the library, and the words for `run` unless they are its name.
# docs/testing.md says what the suites are, and what a case of `basic` must fulfil.
cell_tests = [
  ['tour',             'basic',   120, 'examples'],
  ['jobs',             'basic',   120, ''],
  ['basic-access',     'basic',   120, '', 'access nodes'],
  ['basic-backup',     'basic',   120, 'worker', 'backup one_revision'],
  ['basic-cache',      'basic',   120, 'cache_library', 'cache_library files names'],
  ['basic-deadlocks',  'basic',   120, 'examples', 'deadlocks planned'],
  ['basic-ephemeral',  'basic',   120, 'several', 'ephemeral two_handles'],
  ['basic-events',     'basic',   120, 'events', 'events kinds'],
  ['basic-failover',   'basic',   120, 'worker', 'failover kill_masters --kills 1'],
  ['basic-fences',     'basic',   120, '', 'fences sqlite files'],
  ['basic-lock',       'basic',   120, '', 'lock critical_sections exit_status --locks 20'],
  ['basic-multi',      'basic',   120, 'several', 'multi one_client'],
  ['basic-recipes',    'basic',   120, 'examples',
    'examples recipe_election recipe_semaphore recipe_queue recipe_barrier recipe_reload'],
  ['basic-tls',        'basic',   120, '', 'pki dev'],

  ['access',           'cell',    180, ''],
  ['alarms',           'cell',    240, 'clock_shim'],
  ['any_language',     'gate',    240, 'examples'],
  ['async',            'soak-cell', 300, 'async'],
  ['away',             'cell',    120, 'holder'],
  ['backup',           'gate',    300, 'shelf_shim worker'],
  ['balancer',         'gate',    400, ''],
  ['balancer-long',    'soak-scale',    600, 'bench_driver', 'balancer handover_benchmark'],
  ['bad_input',        'gate',    180, ''],
  ['bad_input_cases',  'cell',    180, ''],
  ['bad_input_rim',    'cell',    180, ''],
  ['beliefs',          'cell',    120, 'beliefs'],
  ['bounded',          'soak-cell', 180, 'come_and_go'],
  ['by_name',          'cell',    120, 'examples'],
  ['cache',            'cell',    360, 'cacher cache_storm'],
  ['cache_library',    'cell',    300, 'cache_library'],
  ['catchup',          'gate',    600, 'worker'],
  ['causes',           'gate',    300, 'forks'],
  ['cell_init',        'cell',    120, ''],
  ['restore_wait',     'cell',    120, ''],
  ['cell_restore',     'gate',    300, ''],
  ['claim_tool',       'cell',    120, 'claim_library'],
  ['http_gateway',     'cell',    120, ''],
  ['http_parents',     'cell',    120, ''],
  ['reap_tool',        'cell',    120, 'holder'],
  ['cli',              'cell',    180, ''],
  ['clock',            'cell',    180, 'clock_shim worker'],
  ['compare',          'cell',    120, 'bench_driver bench_floor'],
  ['completion',       'cell',    120, ''],
  ['config',           'cell',    120, 'examples'],
  ['copies',           'gate',    300, 'clock_shim worker'],
  ['costs',            'gate',    600,
    'bench_driver bench_costs bench_session_costs cancellations per_key'],
  ['traffic',          'cell',    120, 'bench_driver'],
  ['disk_space',       'cell',    120, ''],
  ['damage',           'cell',    180, 'worker'],
  ['dead_client',      'cell',    240, 'holder'],
  ['deadlocks',        'cell',    180, 'examples'],
  ['distance',         'cell',    180, ''],
  ['doctor',           'cell',    180, 'clock_shim'],
  ['embedding',        'soak-cell', 300, 'guest'],
  ['ephemeral',        'cell',    180, 'several'],
  ['events',           'cell',    180, 'events'],
  ['example_fences',   'cell',    120, 'examples'],
  ['examples',         'cell',    540, 'examples'],
  ['failover',         'cell',    240, 'worker'],
  ['fence_backup',     'cell',    180, ''],
  ['fence_calls',      'cell',    120, 'fence_calls examples'],
  ['fence_eviction',   'cell',    360, ''],
  ['fence_locks',      'cell',    120, ''],
  ['fence_names',      'soak-fences', 600, ''],
  ['fence_names-some', 'cell',    120, '',
    'fence_names random_calls early_snapshot upgrade interrupted_upgrade migration_tools'],
  ['fence_nfs',        'soak-fences', 1200, 'fence_counter rename_shim'],
  ['fence_pauses',     'builds gate',  900, ''],
  ['fence_recipes',    'soak-fences', 1200, ''],
  ['fence_sharing',    'cell',    120, 'fence_counter nfs_shim rename_shim'],
  ['fence_urls',       'cell',    120, ''],
  ['fence_write',      'cell',    120, ''],
  ['fences',           'cell',    180, ''],
  ['fencing',          'cell',    180, 'examples'],
  ['forks',            'cell',    120, 'forks'],
  ['full_cell',        'gate',    400, 'holder', 'full_cell writers follows_quorum unread_responses'],
  ['health',           'gate',    300, 'stall_shim'],
  ['power_cuts',       'soak-storage', 1800, 'fence_counter no_sync_shim'],
  ['process_one',      'cell',    120, ''],
  ['stop_wait',        'cell',    120, 'stall_shim'],
  ['quorum',           'cell',    180, 'stall_shim'],
  ['prune',            'cell',    120, 'stall_shim'],
  ['space',            'cell',    120, ''],
  ['history',          'cell',    120, 'examples'],
  ['handshake',        'cell',    120, 'clock_shim'],
  ['verification',     'cell',    120, ''],
  ['identity',         'cell',    120, 'peer_name_shim'],
  ['isolation',        'soak-cell', 600, ''],
  ['leftovers',        'cell',    120, 'told'],
  ['lock',             'cell',    120, ''],
  ['lock_options',     'cell',    120, ''],
  ['log',              'soak-cell', 180, ''],
  ['man',              'cell',    120, ''],
  ['server_commands',  'cell',    120, ''],
  ['cell_life',        'gate',    600, ''],
  ['members',          'gate',    600, 'storm holder examples'],
  ['mixed',            'soak-cell', 300, 'storm'],
  ['mixed_recipes',    'gate', 900, ''],
  ['monitoring',       'gate',    300, ''],
  ['client_alerts',    'cell',    180, ''],
  ['moved_cell',       'cell',    120, ''],
  ['moves',            'cell',    180, 'holder'],
  ['multi',            'soak-cell', 300, 'several'],
  ['multi-unanswered', 'cell',    120, 'several', 'multi unanswered'],
  ['per_key',          'cell',    120, 'per_key'],
  ['names',            'soak-cell', 600, 'holder forks'],
  ['node',             'soak-cell', 300, ''],
  ['scheduled_jobs',   'soak-cell', 900, ''],
  ['one_off',          'cell',    120, 'one_off'],
  ['owners',           'cell',    120, 'examples'],
  ['paused_job',       'soak-cell', 200, 'holder examples'],
  ['open_files',       'cell',    120, ''],
  ['reached_limits',   'cell',    120, ''],
  ['peers',            'cell',    120, 'holder'],
  ['pki',              'gate',    120, ''],
  ['publish',          'cell',    120, ''],
  ['dependencies',     'gate',    240, ''],
  ['recipe_pages',     'cell',    180, ''],
  ['recipes',          'gate',    600, 'recipes'],
  ['queue_deploy',     'cell',    120, ''],
  ['queue_work',       'cell',    360, ''],
  ['recreated_cell',   'cell',    120, ''],
  ['provisioning',     'cell',    120, ''],
  ['refusal',          'cell',    240, 'clock_shim worker'],
  ['reload',           'cell',    120, ''],
  ['resize',           'soak-cell', 400, ''],
  ['register',         'cell',    120, ''],
  ['retries',          'cell',    120, ''],
  ['rollback',         'gate',    400, 'cacher clock_shim'],
  ['scale',            'soak-scale', 300, 'bench_fill'],
  ['scripts',          'cell',    120, 'told'],
  ['security',         'cell',    120, ''],
  ['sent_again',       'cell',    120, ''],
  ['service',          'cell',    120, ''],
  ['settings',         'cell',    120, ''],
  ['shards',           'gate',    600, 'shard_worker idle_members'],
  ['shards_isolation', 'soak-cell', 300, 'shard_worker idle_members'],
  ['shards_storm',     'gate',    600, 'shard_worker'],
  ['shards_tool',      'cell',    120, ''],
  ['short_jobs',       'gate',    300, ''],
  ['signals',          'cell',    120, 'told'],
  ['snapshot',         'gate',    300, 'worker'],
  ['standard',         'cell',    120, ''],
  ['standby',          'cell',    120, 'clock_shim'],
  ['state',            'cell',    120, 'try'],
  ['storm',            'soak-cell', 400, 'storm'],
  ['systemd',          'cell',    120, ''],
  ['terminal',         'cell',    120, ''],
  ['tls',              'cell',    420, 'clock_shim worker'],
  ['try',              'cell',    120, 'try'],
  ['tutorial',         'cell',    120, ''],
  ['two_cells',        'cell',    120, ''],
  ['unreached',        'soak-cell', 480, 'worker'],
  ['updates',          'cell',    120, ''],
  ['upgrade-previous', 'cell',    540, 'storm worker', 'upgrade'],
  ['watch',            'gate',    300, 'watchers'],
  ['web',              'gate',    360, ''],
  ['web_tls',          'gate',    240, 'cleanup_shim'],
  ['renewal',          'gate',    600, ''],
  ['openssl_cnf',      'cell',    120, ''],
  ['web_views',        'gate',    180, ''],
  ['web_views-long',   'soak-scale',    900, 'bench_fill holder', 'web_views one_lock_among_100000'],
  ['wrapper',          'cell',    180, 'told'],

  ['crowd',            'alone gate', 300, 'bench_driver'],
  ['exclusion',        'alone',   780, ''],
  ['keys',             'alone',   120, 'told'],
  ['quickstart',       'alone',   120, 'examples'],
  ['realtime',         'alone',   120, 'guest'],
  ['transfer',         'alone',   120, 'worker'],

  ['grpc_versions',    'builds soak-build', 1800, 'clock_shim peer_name_shim'],
  ['grpc_versions-long', 'builds soak-build', 3600, '', 'grpc_versions whole'],
  ['artifacts',        'builds',  120, ''],
  ['image',            'builds gate', 900, 'told'],
  ['pip',              'builds soak-build', 600, ''],
  ['pip-compiles',     'builds soak-build', 600, '', 'pip compiles_library'],
  ['wheel',            'builds gate',  900, ''],
  ['ports',            'builds soak-build', 900, ''],
  ['releases',         'builds',  720, ''],
  ['holders',          'cell',    180, ''],
  ['outcomes',         'cell',    120, ''],
  ['incidents',        'cell',    120, ''],
  ['starvation',       'cell',    120, ''],
  ['searches',         'cell',    120, 'bench_fill'],
  ['headers',          'builds',  120, ''],
  ['subproject',       'builds soak-build', 300, ''],

  ['descriptions',     'unit',    120, '', '--list'],
  ['storm_check',      'unit',    120, ''],

  ['bounded-long',     'soak-endurance',    2000, 'come_and_go', 'bounded --seconds 1800'],
  ['cache-long',       'soak-scale',  900, 'cacher cache_storm', 'cache'],
  ['container',        'soak-containers', 3600, 'bench_driver'],
  ['full_cell-long',   'soak-storage', 3600, 'holder', 'full_cell --full 1'],
  ['image-arm64',      'soak-build', 1800, '', 'image one_file alone_in_root mixed_cell --arch arm64'],
  ['isolation-long',   'soak-cell',  900, '', 'isolation'],
  ['machines-12',      'soak-build',    3600, '', 'machines debian_12'],
  ['machines-user',    'soak-build', 3600, '', 'machines without_root'],
  ['portable',         'soak-build', 3600, ''],
  ['machines-13',      'gate',  900, '', 'machines debian_13'],
  ['members-networks', 'soak-cell',  300, 'storm', 'members replaced replaced_and_killed --networks 1'],
  ['names-long',       'soak-scale',     600, 'holder forks', 'names --outage 300'],
  ['packages',         'gate',  900, 'bench_driver'],
  ['ports-more',       'soak-build', 3600, '', 'ports clang_all arm_32'],
  ['one_off-long',     'soak-endurance',    3000, 'one_off', 'one_off levels_off'],
  ['reap_tool-long',   'soak-cell',  300, 'holder', 'reap_tool many_files rollback'],
  ['claim_tool-long',  'soak-cell',  300, '', 'claim_tool frozen_master'],
  ['http_gateway-long', 'soak-cell', 600, '', 'http_gateway outage many_waiters'],
  ['queue_deploy-long', 'soak-endurance',    3600, '', 'queue_deploy'],
  ['queue_work-long',  'soak-cell',  300, '', 'queue_work survives_outage'],
  ['recipes-long',     'soak-scale',    1200, 'recipes', 'recipes many_jobs storm patience --seconds 120'],
  ['watch-long',       'soak-scale', 1800, 'watchers', 'watch'],
]

# Claims under faults and at scale. ../conformance/meson.build has the tests that need its drivers.
cell_tests += [
  ['claim_life',       'cell',    120, 'holder'],
  ['claim_waiting',    'cell',    120, ''],
  ['claim_waiting-long', 'soak-scale',  600, '', 'claim_waiting'],
  ['http_proxies',     'cell',    120, ''],
  ['claim_crowd',      'gate',    400, 'holder claim_crowd'],
  ['claim_crowd-long', 'soak-scale', 900, 'holder claim_crowd',
    'claim_crowd ephemeral_expiry shared_expiry'],
]

# chubby_hold.h, in holds/. CI runs `hold_orders` and `hold_service` with sanitizers only.
cell_tests += [
  ['hold_contract',    'cell',    120, 'hold_contract hold_costs'],
  ['hold_contract-long', 'soak-scale',  300, 'hold_costs', 'hold_contract benchmark'],
  ['hold_orders',      'soak-cell', 900, 'hold_orders'],
  ['hold_service',     'soak-cell', 900, 'hold_invoices'],
  ['whole_service',    'soak-cell', 600, 'examples'],
]

# The cell's side of `chubby reap`.
cell_tests += [
  ['report_death',     'cell',    120, ''],
  ['recipe_takeover',  'cell',    120, ''],
  ['recipe_takeover-long', 'soak-cell', 300, '', 'recipe_takeover'],
]

# Gray faults, in progress/.
cell_tests += [
  ['bad_master',      'cell',     120, 'holder stall_shim'],
  ['slow_disks',      'gate',     600, 'holder stall_shim'],
  ['slow_handshakes', 'cell',     120, ''],
  ['session_files',   'cell',     120, 'hung_disk_shim'],
  ['thin_links',      'alone gate',    400, 'holder stall_shim'],
  ['bad_master-long', 'soak-network',  600, 'holder stall_shim', 'bad_master'],
  ['slow_disks-long', 'soak-network', 3600, 'holder stall_shim', 'slow_disks'],
  ['slow_handshakes-long', 'soak-network', 400, '', 'slow_handshakes'],
  ['thin_links-long', 'soak-network',  900, 'holder stall_shim', 'thin_links'],
]

# The gateway and ZooKeeper's programs, in zookeeper/. What needs a JVM or a registry is not `basic`.
cell_tests += [
  ['zookeeper-curator', 'builds soak-integrations', 1200, '', 'curator'],
  ['zookeeper-faults',  'gate',    600, '', 'faults'],
  ['zookeeper-export',  'gate',    600, '', 'export'],
  ['zookeeper-herd',    'cell',    120, '', 'herd'],
  ['zookeeper-import',  'soak-integrations', 900, '', 'import'],
  ['zookeeper-patroni', 'soak-integrations', 900, '', 'patroni'],
  ['basic-gateway',    'basic',   120, '', 'gateway sessions_move'],
  ['claim_pages',      'cell',    120, ''],
  ['claim_monitoring', 'cell',    120, ''],
  ['claim_monitoring-long', 'soak-cell', 180, '', 'claim_monitoring status_page'],
  ['openapi',          'cell',    120, '', 'openapi integer_formats'],
  ['openapi_client',   'builds gate', 600, ''],
  ['openapi-long',     'soak-cell', 1200, '', 'openapi'],
  ['bad_clients',      'cell',    120, ''],
  ['bad_clients-long', 'soak-integrations', 600, '', 'bad_clients idle_clients --clients 10000'],
  ['gateway',          'cell',    180, ''],
  ['gateway_access',   'cell',    120, ''],
  ['gateway_operation', 'cell',   120, ''],
  ['gateway_tls',      'cell',    120, ''],
  ['gateway_tls-long', 'soak-integrations', 180, '', 'gateway_tls slow_handshake'],
  ['zookeeper-full-root', 'cell',  120, '', 'full_root'],
  ['zookeeper-locks',   'cell',    120, '', 'locks'],
  ['zookeeper-neighbours', 'gate', 600, '', 'neighbours'],
  ['zookeeper-neighbours-long', 'soak-integrations', 900, '', 'neighbours slow_link'],
  ['zookeeper-znodes',  'cell',    120, '', 'znodes'],
  ['zookeeper-long_paths', 'soak-integrations', 900, '', 'long_paths'],
  ['zookeeper-large-writes', 'cell', 120, '', 'large_writes'],
  ['zookeeper-programs', 'soak-integrations', 1800, '', 'zookeeper_programs'],
  ['zookeeper-million', 'gate',    600, '', 'million'],
  ['zookeeper-clients', 'builds soak-integrations', 600, 'zookeeper_client', 'clients'],
  ['zookeeper-kazoo',   'soak-integrations', 900, '', 'kazoo'],
  ['zookeeper-shells',  'cell',    120, '', 'shells'],
  ['zookeeper-large-reads', 'gate', 600, '', 'large_reads'],
  ['zookeeper-twin',    'soak-integrations', 1800, '', 'twin'],
  ['zookeeper-clickhouse', 'soak-integrations', 900, '', 'clickhouse'],
]

cell_tests += [
  ['living_holders',      'builds soak-cell', 1200, 'reap_holder'],
  ['living_holders-long', 'soak-endurance',    3600, 'reap_holder', 'living_holders disturbances'],
]

foreach storage : ['postgresql', 'mariadb', 'redis', 'sqlite', 'file']
  storm_suite = storage == 'file' ? 'cell' : 'gate'
  cell_tests += [
    ['fence-storm-' + storage,         storm_suite, 180, '', 'fence_storm --storage ' + storage],
    ['fence-storm-' + storage + '-long', 'soak-fences', 600, '',
      'fence_storm --storage ' + storage],
  ]
endforeach

# A build with sanitizers has a selection of them, shortened. What a sanitizer says of any program
# fails its case.
if get_option('b_sanitize') != 'none'
  cell_tests += [
    ['checked-async',           'checked', 120, 'async', 'async'],
    ['checked-backup',          'checked', 120, 'worker', 'backup one_revision by_the_clock'],
    ['checked-bad_input',       'checked', 120, '', 'bad_input'],
    ['checked-bad_input_cases', 'checked', 120, '', 'bad_input_cases'],
    ['checked-bad_input_rim',   'checked', 120, '', 'bad_input_rim'],
    ['checked-cache_library',   'checked', 120, 'cache_library',
      'cache_library files names limit handles threads disconnect'],
    ['checked-cell_init',       'checked', 120, '', 'cell_init made_once interrupted'],
    ['checked-cli',             'checked', 120, '', 'cli'],
    ['checked-ephemeral',       'checked', 120, 'several', 'ephemeral two_handles crash'],
    ['checked-events',          'checked', 120, 'events', 'events'],
    ['checked-failover',        'checked', 120, 'worker', 'failover kill_masters kill_two --kills 4'],
    ['checked-fence_calls',     'checked', 120, 'fence_calls', 'fence_calls files sqlite'],
    ['checked-gateway',         'checked', 120, '', 'gateway own_session_ends'],
    ['checked-gateway_tls',     'checked', 120, '', 'gateway_tls refusals new_files'],
    ['checked-hold_orders',     'checked', 120, 'hold_orders', 'hold_orders'],
    ['checked-hold_service',    'checked', 120, 'hold_invoices', 'hold_service'],
    ['checked-http_gateway',    'checked', 120, '', 'http_gateway waiting bad_requests limits'],
    ['checked-identity',        'checked', 120, '', 'identity own_identity'],
    ['checked-handshake',       'checked', 120, '', 'handshake peer_port refused_replica'],
    ['checked-lock',            'checked', 120, '', 'lock --locks 32'],
    ['checked-multi',           'checked', 120, 'several', 'multi'],
    # Python cannot load a library that has a sanitizer.
    ['checked-shards',          'checked', 120, 'shard_worker',
      'shards hand_over losses --kind c,shell'],
    ['checked-snapshot',        'checked', 120, 'worker', 'snapshot under_load --files 20'],
    ['checked-storm',           'checked', 120, 'storm', 'storm --kills 3'],
    ['checked-whole_service',   'checked', 150, 'examples', 'whole_service'],
    ['checked-tour',            'checked', 120, 'examples', 'tour'],
  ]
endif

# Only the soak tests run these with this sanitizer.
checked_soak = ['checked-backup', 'checked-cell_init', 'checked-ephemeral', 'checked-lock',
  'checked-snapshot', 'checked-tour', 'checked-whole_service']
if get_option('b_sanitize') == 'thread'
  checked_soak += ['checked-bad_input', 'checked-bad_input_cases', 'checked-bad_input_rim',
    'checked-cli', 'checked-events', 'checked-multi', 'checked-storm']
endif

# Other tests would distort the latencies that these measure.
alone_tests = ['cache-long', 'claim_crowd-long', 'full_cell-long', 'slow_handshakes-long',
  'thin_links-long', 'watch-long', 'web_views-long', 'hold_service', 'machines-13', 'packages',
  'claim_waiting-long', 'hold_contract-long', 'balancer-long']
# Kazoo's tests give each step a second or two, and report a missed step as a failed assertion.
alone_tests += 'zookeeper-kazoo'
# User Mode Linux is so slow beside other tests that these exceed their time limits.
alone_tests += ['fence_nfs', 'power_cuts']

foreach row : cell_tests
  name = row[0]
  needs = [chubbyd_exe, chubby_exe, libchubby]
  foreach program : row[3].split()
    needs += cell_programs[program]
  endforeach
  suites = row[1].split()
  if row[1] not in ['basic', 'cell', 'checked', 'unit']
    suites = ['cell'] + suites
  endif
  test(name, python, args: cell_run + row.get(4, name).split(),
    suite: suites + (name in checked_soak ? ['soak-sanitizers'] : []) +
      (name in alone_tests ? ['alone'] : []),
    timeout: row[2], priority: row[2], is_parallel: 'alone' not in suites,
    env: cell_env + (name.endswith('-long') ? {'CHUBBY_TEST_LONG': '1'} : {}), depends: needs)
endforeach

# packaging/headers_test.py compiles these programs itself. The linter needs their compiler flags.
executable('hold_user_c', 'packaging/hold_user.c', dependencies: chubby_dep, build_by_default: false)
if add_languages('cpp', required: false, native: false)
  executable('hold_user_cc', 'packaging/hold_user.cc', dependencies: chubby_dep,
    override_options: ['cpp_std=c++20'], build_by_default: false)
endif

subdir('production')
