engine_lib = static_library('engine',
  files(
    'capacity.c', 'consistency.c', 'distance.c', 'engine.c', 'horizon.c', 'lineage.c',
    'member_change.c', 'member_list.c', 'members.c', 'output.c', 'peers.c', 'placement.c',
    'retention.c', 'save_schedule.c', 'snapshot.c', 'transfer.c', 'turn.c',
    'clock/clock_trust.c', 'clock/epoch_clock.c', 'clock/wall_clock.c',
    'health/diagnosis.c', 'health/health.c', 'health/notice.c', 'health/quorum_view.c',
    'health/status.c', 'health/stop_wait.c'),
  include_directories: [lib_inc, daemon_inc], dependencies: wire_dep)
engine_dep = declare_dependency(link_with: engine_lib, include_directories: daemon_inc,
  dependencies: [paxos_dep, cell_dep, master_dep, codec_dep, admin_rules_dep])
