subdir('support')
subdir('paxos')
subdir('znode')
subdir('cell')
subdir('master')
subdir('codec')
subdir('store')
subdir('engine')
subdir('standard')
subdir('principals')
subdir('tls')
subdir('net')
subdir('web')
subdir('blank')
subdir('zookeeper/sasl')
subdir('zookeeper/protocol')
subdir('gateway')
subdir('zookeeper/import')
subdir('zookeeper/export')

# A library of its own, so that a test can judge clocks that this host does not have.
clock_watch = static_library('clock_watch', files('replica/common/clock_watch.c', 'config/config.c',
    'config/directory_list.c', 'config/setting_table.c'),
  include_directories: [lib_inc, daemon_inc], dependencies: [wire_dep])
clock_watch_dep = declare_dependency(link_with: clock_watch,
  include_directories: [lib_inc, daemon_inc], dependencies: [support_dep, wire_dep])

# A library of its own, so that tests can fill disks and files that are smaller than real ones.
audit_lib = static_library('audit', files('replica/report/audit.c', 'replica/report/audit_line.c'),
  include_directories: [lib_inc, daemon_inc], dependencies: [cell_dep, threads_dep])
board_lib = static_library('board', files(
    'replica/board/board.c', 'replica/board/board_cycles.c', 'replica/board/board_gateways.c',
    'replica/board/board_history.c', 'replica/board/board_json.c', 'replica/board/board_lookup.c',
    'replica/board/board_queues.c', 'replica/board/board_recipes.c', 'replica/board/board_slots.c'),
  include_directories: [lib_inc, daemon_inc], dependencies: [base_dep])
board_dep = declare_dependency(link_with: board_lib, include_directories: [lib_inc, daemon_inc],
  dependencies: [cell_dep, master_dep, admin_rules_dep, threads_dep])
audit_dep = declare_dependency(link_with: audit_lib, include_directories: [lib_inc, daemon_inc],
  dependencies: [cell_dep, support_dep])

# A library of its own, so that a test can say what fstab holds.
volume_lib = static_library('volume', files('blank/volume.c'),
  include_directories: [lib_inc, daemon_inc])
volume_dep = declare_dependency(link_with: volume_lib,
  include_directories: [lib_inc, daemon_inc], dependencies: [base_dep])

half_closed_lib = static_library('half_closed', files('replica/half_closed.c'),
  include_directories: [lib_inc, daemon_inc])
half_closed_dep = declare_dependency(link_with: half_closed_lib,
  include_directories: [lib_inc, daemon_inc], dependencies: [base_dep])

memory_limit_lib = static_library('memory_limit', files('replica/resources/memory_limit.c'),
  include_directories: [lib_inc, daemon_inc])
memory_limit_dep = declare_dependency(link_with: memory_limit_lib,
  include_directories: [lib_inc, daemon_inc], dependencies: [base_dep, threads_dep])

chubbyd_exe = executable('chubbyd',
  files(
    'main.c',
    'commands/access_timeout.c', 'commands/dev.c', 'commands/dev_cell.c', 'commands/dev_ports.c',
    'commands/dev_tls.c', 'commands/gateway.c', 'commands/init.c', 'commands/join.c',
    'commands/process.c', 'commands/rejoin.c', 'commands/reload.c', 'commands/rescue.c',
    'commands/restore.c', 'commands/run.c', 'commands/run_check.c', 'commands/sandbox.c',
    'commands/service_user.c', 'commands/verify.c', 'commands/version.c',
    'config/run_settings.c',
    'replica/address_check.c', 'replica/admission.c', 'replica/discovery.c', 'replica/disk.c',
    'replica/disk_wait.c', 'replica/engine_output.c', 'replica/posted_events.c',
    'replica/reader.c', 'replica/readmission.c', 'replica/reclaim.c', 'replica/reload.c',
    'replica/replica.c', 'replica/snapshots.c', 'replica/start.c',
    'replica/backup/backup_copy.c', 'replica/backup/backup_directory.c',
    'replica/backup/backup_thread.c', 'replica/backup/backups.c',
    'replica/common/state.c', 'replica/common/threads.c',
    'replica/report/disk_watch.c', 'replica/report/health_log.c',
    'replica/report/master_changes.c', 'replica/report/meters.c', 'replica/report/metrics.c',
    'replica/report/principals.c', 'replica/report/publish.c', 'replica/report/slow.c',
    'replica/report/hold_survey.c', 'replica/report/survey.c', 'replica/report/wait_survey.c',
    'replica/resources/resources.c'),
  blank_host_sources, gateway_sources,
  include_directories: [lib_inc, daemon_inc],
  link_with: commit_lib,
  dependencies: [audit_dep, blank_dep, board_dep, clock_watch_dep, half_closed_dep, import_dep,
    volume_dep, paxos_dep, cell_dep, engine_dep, store_dep, net_dep, web_dep, wire_dep, threads_dep,
    cell_link_dep, zookeeper_dep, chubby_admin_dep, pki_dep, memory_limit_dep, export_dep,
    http_parse_dep],
  install: true, install_rpath: ':'.join(grpc_dirs))
install_man('chubbyd.8', 'chubbyd-gateway.8', 'chubbyd-import-zookeeper.8',
            'chubbyd-export-zookeeper.8')
