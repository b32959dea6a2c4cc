# With sanitizers the compiler would take longer over these files than over all that they test.
unit_options = get_option('b_sanitize') == 'none' ? [] : ['optimization=0']

# Fixtures: what the tests of a layer share. The tests in the layer's folder have them; others name
# them, as fixtures['cell'], and can include their headers then.
fixtures = {}
fixture_options = {
  'include_directories': [lib_inc, daemon_inc],
  'c_args': unit_args,
  'override_options': unit_options,
  'gnu_symbol_visibility': 'hidden', # they have short names, which are not for shared libraries
  'build_by_default': false,
}
foreach layer, parts : {
  'cell': [['cell_fixture'], [cell_dep]],
  'master': [['access_world', 'lock_scene', 'master_fixture'], [master_dep, codec_dep]],
  'net': [['net_fixture', 'net_raw', 'net_tls_fixture', 'pki'], [net_dep]],
  'paxos': [['paxos_led', 'paxos_net', 'paxos_net_help', 'paxos_one'], [paxos_dep]],
  'session': [['session_fixture'], [session_dep]],
  'store': [['store_fixture', 'store_snapshot_fixture'], [store_dep]],
  'transport': [['http2_peer', 'tls_server'], [chubby_client_dep, openssl_dep]],
  'wire': [['fields_proto', 'fields_random'], [wire_dep]],
  'zookeeper': [['zookeeper_fixture'], [zookeeper_dep]],
}
  sources = []
  foreach source : parts[0]
    sources += files(layer / source + '.c')
  endforeach
  fixtures += {layer: declare_dependency(
    link_with: static_library(layer + '_fixture', sources, dependencies: [parts[1], cmocka_dep],
      kwargs: fixture_options),
    include_directories: include_directories(layer), dependencies: parts[1])}
endforeach

claims_world_dep = declare_dependency(sources: 'claims/claims_world.c',
  dependencies: fixtures['master'])
lines_world_dep = declare_dependency(sources: 'lines/lines_world.c',
  dependencies: fixtures['master'])

# The engine's tests have the simulator's hosts, and their fixture stands between these and engine.
engine_wrapped = []
foreach name : ['engine_answers', 'engine_load', 'engine_new', 'engine_output', 'engine_start',
    'sim_net_send_peer_message', 'sim_snapshot_read']
  engine_wrapped += '-Wl,--wrap=' + name
endforeach
simulator_dep = declare_dependency(include_directories: include_directories('../sim'),
  dependencies: sim_deps)
simulated_cell = declare_dependency(
  link_with: static_library('engine_fixture', 'engine/simulated_cell.c',
    objects: sim_exe.extract_objects(sim_sources + sim_driver), dependencies: [simulator_dep, cmocka_dep],
    kwargs: fixture_options),
  link_args: engine_wrapped, dependencies: simulator_dep)

# A folder for each layer, and a line for each test: the file is NAME_test.c, the value what it links.
unit_tests = {
  'base': {
    'units': [base_dep],
    'address': [base_dep],
    'base': [support_dep],
    'ini': [base_dep],
    'names': [base_dep],
    'utf8': [base_dep],
  },
  'wire': {
    'wait_graph': [admin_rules_dep],
    'path': [master_dep],
    'quorum_rule': [admin_rules_dep],
    'wire': [wire_dep, proto_dep],
    'wire_hostile': [wire_dep],
    'wire_lanes': [wire_dep],
    'wire_newer': [wire_dep],
  },
  'zookeeper': {
    'zookeeper': [zookeeper_dep],
    'zookeeper_turns': [zookeeper_dep],
    'zookeeper_feed': [zookeeper_dep],
    'zookeeper_access': [zookeeper_dep, tls_dep],
    'zookeeper_requests': [zookeeper_dep],
    'zookeeper_timing': [zookeeper_dep],
    'zookeeper_snapshots': [zookeeper_dep],
  },
  'race': {
    'race': [race_dep],
  },
  'session': {
    'hold': [session_dep],
    'session': [session_dep],
    'session_again': [session_dep],
    'session_answers': [session_dep],
    'session_cell': [session_dep],
    'session_claim': [session_dep],
    'session_crowd': [session_dep],
    'session_shared': [session_dep],
    'session_invariants': [session_dep],
    'session_lock': [session_dep],
    'session_moved': [session_dep],
    'session_newcomer': [session_dep],
    'session_offer': [session_dep],
    'session_order': [session_dep],
    'session_seek': [session_dep],
    'session_silence': [session_dep],
    'session_trust': [session_dep],
    'session_undo': [session_dep],
    'session_wait': [session_dep],
    'session_cache': [session_dep],
    'session_watch': [session_dep],
  },
  'transport': {
    'http2': [chubby_client_dep],
    'tls': [chubby_client_dep, openssl_dep],
    'transport': [chubby_client_dep],
    'transport_names': [chubby_client_dep, openssl_dep],
  },
  'library': {
    'assignment': [chubby_dep, declare_dependency(
      compile_args: '-DSHARD_VECTORS="@0@/library/shard_vectors.txt"'.format(meson.current_source_dir()))],
    'cache_copies': [chubby_client_dep],
    'callback_threads': [chubby_client_dep],
    'cell_table': [chubby_client_dep],
    'causes': [chubby_client_dep],
    'client_arguments': [chubby_dep],
  },
  'paxos': {
    'paxos_acceptor': [paxos_dep],
    'paxos_bounds': [paxos_dep],
    'paxos_change': [paxos_dep],
    'paxos_resend': [paxos_dep],
    'paxos_chaos': [paxos_dep],
    'paxos_contradiction': [paxos_dep],
    'paxos_election': [paxos_dep],
    'paxos_fanout': [paxos_dep],
    'paxos_forgotten_lease': [paxos_dep],
    'paxos_hostile': [paxos_dep],
    'paxos_invariants': [paxos_dep],
    'paxos_large_values': [paxos_dep, fixtures['store']],
    'paxos_late_accept': [paxos_dep],
    'paxos_learn_known': [paxos_dep],
    'paxos_learner': [paxos_dep],
    'paxos_lease': [paxos_dep],
    'paxos_member': [paxos_dep],
    'paxos_progress': [paxos_dep],
    'paxos_proposer': [paxos_dep],
    'paxos_verdict': [paxos_dep],
    'paxos_vetting': [paxos_dep],
    'value': [paxos_dep],
  },
  'cell': {
    'cell_anew': [cell_dep],
    'cell_circles': [cell_dep],
    'cell_digest': [cell_dep],
    'cell_history': [cell_dep],
    'cell_reports': [cell_dep],
    'cell_space': [cell_dep],
    'cell_invariants': [cell_dep],
    'cell_limits': [cell_dep],
    'cell_load': [cell_dep],
    'cell_lock': [cell_dep],
    'cell_memory': [cell_dep],
    'cell_multi': [cell_dep],
    'cell_node': [cell_dep],
    'cell_queue': [cell_dep],
    'cell_random': [cell_dep],
    'cell_rows': [cell_dep],
    'cell_session': [cell_dep],
    'cell_large_changes': [cell_dep],
    'cell_znodes': [cell_dep],
  },
  'claims': {
    'master_claims': [master_dep, claims_world_dep],
    'master_absence': [master_dep, claims_world_dep],
    'master_stamps': [master_dep, claims_world_dep],
    'cell_claims': [cell_dep, fixtures['cell']],
    'cell_restore_wait': [cell_dep, fixtures['cell']],
  },
  'lines': {
    'master_jobs': [master_dep, lines_world_dep],
    'master_offers': [master_dep, lines_world_dep],
    'master_waiters': [master_dep, lines_world_dep],
  },
  'master': {
    'access': [master_dep],
    'access_guess': [master_dep],
    'hold_late': [master_dep, session_dep],
    'master': [master_dep],
    'master_activity': [master_dep],
    'master_admin': [master_dep],
    'master_batches': [master_dep],
    'master_calls': [master_dep],
    'master_contenders': [master_dep],
    'master_deaths': [master_dep],
    'master_guests': [master_dep],
    'master_history': [master_dep],
    'master_crowd': [master_dep],
    'master_ephemeral': [master_dep],
    'master_prune': [master_dep],
    'master_open_lock': [master_dep],
    'master_find': [master_dep],
    'master_handles': [master_dep],
    'master_invariants': [master_dep],
    'master_lease': [master_dep],
    'master_limits': [master_dep],
    'master_lock_lists': [master_dep],
    'master_multi': [master_dep],
    'master_names': [master_dep],
    'master_quota': [master_dep],
    'master_random': [master_dep],
    'master_reach': [master_dep],
    'master_repeats': [master_dep],
    'master_rights': [master_dep],
    'master_sequencer': [master_dep],
    'master_streams': [master_dep],
    'master_cache': [master_dep],
    'master_order': [master_dep],
    'master_pacing': [master_dep],
    'master_watch': [master_dep],
    'master_watch_edges': [master_dep],
    'master_wait': [master_dep],
  },
  'codec': {
    'codec': [codec_dep, fixtures['wire']],
    'record': [codec_dep, proto_dep, fixtures['wire']],
  },
  'engine': {
    'clock_trust': [engine_dep],
    'diagnosis': [engine_dep],
    'engine': [simulated_cell],
    'engine_capacity': [engine_dep],
    'engine_damage': [simulated_cell],
    'engine_distance': [simulated_cell],
    'engine_horizon': [simulated_cell],
    'engine_standbys': [simulated_cell],
    'lineage': [engine_dep],
    'save_pace': [engine_dep, fixtures['cell']],
    'transfer': [simulated_cell],
    'turn': [engine_dep],
    'wall_clock': [simulated_cell],
  },
  'store': {
    'store_aside': [store_dep],
    'store_backup': [store_dep],
    'store_checkpoint': [store_dep],
    'store_damage': [store_dep],
    'store_format': [store_dep],
    'store_install': [store_dep],
    'store_kill': [store_dep],
    'store_log': [store_dep],
    'store_older_program': [store_dep],
    'store_probe': [store_dep],
    'store_scrub': [store_dep],
    'store_snapshot': [store_dep],
    'store_state': [store_dep],
    'store_walk': [store_dep],
    'store_wipe': [store_dep],
    'store_budget': [store_dep],
  },
  'net': {
    'net': [net_dep],
    'net_backlog': [net_dep],
    'net_complaint': [net_dep],
    'net_descriptor_range': [net_dep],
    'net_flood': [net_dep],
    'net_front': [net_dep],
    'net_lane': [net_dep],
    'net_listen': [net_dep],
    'net_pace': [tls_dep],
    'net_peer': [net_dep],
    'net_relay': [net_dep],
    'net_stream': [net_dep],
    'net_tls': [net_dep],
    'net_trust': [tls_dep],
  },
  'web': {
    'trends': [web_dep, jansson_dep],
    'web': [web_dep],
  },
  'replica': {
    'audit': [audit_dep, fixtures['master']],
    'board': [board_dep, jansson_dep, fixtures['cell']],
    'clock_watch': [clock_watch_dep],
    'former_clients': [half_closed_dep],
    'heap': [support_dep],
    'limit_report': [support_dep],
    'memory_limit': [memory_limit_dep],
    'peer_routing': [codec_dep, support_dep,
      declare_dependency(compile_args: '-ffunction-sections', link_args: '-Wl,--gc-sections')],
    'principals': [principals_dep],
    'repeats': [support_dep],
    'spare_time': [support_dep],
  },
  'commands': {
    'late_volume': [volume_dep],
    'rescue': [declare_dependency(sources: '../../daemon/commands/rescue.c'), fixtures['store']],
  },
  'cli': {
    'cli': [cli_parse_dep],
    'doctor_advice': [cli_parse_dep],
    'moment': [cli_parse_dep],
    'roster': [cli_parse_dep],
  },
}

if grpc_is_old
  unit_tests += {'net': unit_tests['net'] +
    {'net_hold': [tls_dep], 'net_listener_watch': [net_dep]}}
endif

# Calls of the code under test that a test counts, or lets fail.
unit_wrapped = {
  'names': '-Wl,--wrap=getaddrinfo',
  'transport_names': '-Wl,--wrap=getaddrinfo',
  'audit': '-Wl,--wrap=close',
  'cell_queue': '-Wl,--wrap=memmove',
  'engine_standbys': '-Wl,--wrap=own_session_count',
  'store_aside': '-Wl,--wrap=rename',
  'store_checkpoint': '-Wl,--wrap=sqlite3_wal_checkpoint_v2',
  'store_scrub': '-Wl,--wrap=pread64',
  'store_snapshot': '-Wl,--wrap=statvfs64',
  'store_state': '-Wl,--wrap=sqlite3_step',
  'store_budget': '-Wl,--wrap=statvfs64',
  'limit_report': '-Wl,--wrap=log_write',
  'net_descriptor_range': '-Wl,--wrap=' + ',--wrap='.join('close', 'fcntl64', 'fstat64',
    'getrlimit64', 'socketpair', 'grpc_server_add_channel_from_fd'),
  'net_tls': '-Wl,--wrap=getaddrinfo',
  'tls': '-Wl,--wrap=getaddrinfo',
}

# Tests on real cells have these names too, and results are recorded by name.
also_on_cells = ['access', 'causes', 'cli', 'names', 'tls', 'transfer', 'web']
# These take several seconds, so plain `test/run` omits them.
slow_units = ['board', 'cell_random', 'net_flood', 'net_hold', 'net_peer', 'net_tls', 'store_install']

unit_programs = {}
if cmocka_dep.found()
  foreach folder, tests : unit_tests
    foreach name, deps : tests
      unit_programs += {name: executable(name + '_test', folder / name + '_test.c',
        dependencies: [deps, fixtures.get(folder, []), unit_dep],
        include_directories: [lib_inc, daemon_inc], c_args: unit_args,
        override_options: unit_options, link_args: unit_wrapped.get(name, []))}
      test(name in also_on_cells ? name + '-unit' : name, unit_programs[name],
        suite: name in slow_units ? ['unit', 'slow'] : 'unit', timeout: 300)
    endforeach
  endforeach
else
  test('unit-tests', find_program('sh'), suite: 'unit',
    args: ['-c', 'echo "cmocka (package libcmocka-dev) is not installed: no unit test was built"; exit 77'])
endif

# The logs of earlier releases. replay/record compiles its own files; `capture` is for test/lint.
apply_log = executable('apply_log', 'replay/apply_log.c', dependencies: codec_dep)
static_library('capture', 'replay/capture.c', 'replay/thresholds.c',
  dependencies: [codec_dep, fixtures['cell'], cmocka_dep], kwargs: fixture_options)
test('replay', python, args: ['-B', files('replay/replay_test.py'), apply_log], suite: 'unit',
  timeout: 300)
if not sanitized
  test('replay-planted', python, args: ['-B', files('replay/planted_test.py')],
    suite: 'soak-planted', timeout: 900)
endif

# Threads of the daemon, which is no library.
if cmocka_dep.found()
  unused_wrapped = []
  foreach name : ['clock_now_ns', 'pthread_cond_timedwait', 'store_backup_free',
      'store_receiver_begin', 'store_receiver_free', 'store_receiver_size', 'store_receiver_write']
    unused_wrapped += '-Wl,--wrap=' + name
  endforeach
  test('unused',
    executable('unused_test', 'replica/unused_test.c', '../../daemon/replica/backup/backup_thread.c',
      '../../daemon/replica/snapshots.c', dependencies: [store_dep, unit_dep],
      include_directories: [lib_inc, daemon_inc], c_args: unit_args, link_args: unused_wrapped),
    suite: 'unit', timeout: 60)
endif

# The header in C++, where there is a compiler for it.
if add_languages('cpp', required: false, native: false)
  foreach name, std : {'header-cpp11': 'c++11', 'header-cpp17': 'c++17'}
    test(name,
      executable(name, 'library/header_test.cc', dependencies: chubby_dep,
        implicit_include_directories: false, override_options: ['cpp_std=' + std],
        cpp_args: ['-Wall', '-Wextra', '-Werror', '-pedantic']),
      suite: 'unit', timeout: 60)
  endforeach
endif
