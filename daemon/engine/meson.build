engine_lib = static_library('engine',
  files('capacity.c', 'clock/clock_trust.c', 'health/diagnosis.c', 'health/health.c',
    'consistency.c', 'distance.c', 'engine.c', 'clock/epoch_clock.c', 'horizon.c', 'lineage.c',
    'member_change.c', 'member_list.c', 'members.c', 'health/notice.c', 'output.c', 'peers.c', 'placement.c', 'save_schedule.c', 'snapshot.c',
    'health/quorum_view.c', 'retention.c', 'health/status.c', 'health/stop_wait.c', 'transfer.c', 'turn.c', 'clock/wall_clock.c'),
  include_directories: [lib_inc, daemon_inc], dependencies: wire_dep)
engine_dep = declare_dependency(link_with: engine_lib, include_directories: daemon_inc,
  dependencies: [paxos_dep, cell_dep, master_dep, codec_dep])
