# The parts that need no cell are a library of their own, so that tests can link them.
cli_parse = static_library('cli_parse',
  files(
    'admin/bench_show.c',
    'admin/doctor/access.c', 'admin/doctor/advice.c', 'admin/doctor/tokens.c',
    'common/moment.c', 'common/moment_words.c', 'common/options.c', 'common/output.c',
    'common/settings.c', 'common/suggest.c', 'common/table.c',
    'discovery/roster.c',
    'files/multi_words.c'),
  include_directories: lib_inc, dependencies: [wire_dep, jansson_dep])
cli_parse_dep = declare_dependency(link_with: [cli_parse, chubby_support],
  include_directories: [lib_inc, include_directories('.')],
  dependencies: [wire_dep, jansson_dep])

fence_scripts = custom_target('fence_scripts', output: 'fence_scripts.c',
  input: files('../deploy/fencing/mariadb.sql', '../deploy/fencing/postgresql.sql',
    '../deploy/fencing/redis.lua', '../deploy/fencing/sqlite.sql'),
  command: [python, files('fence/fence_scripts.py'), '@OUTPUT@',
    '@INPUT@'])

static_dep = []
if get_option('static')
  static_dep = declare_dependency(dependencies: openssl_dep,
    link_args: get_option('b_pie') ? '-static-pie' : '-static')
endif

chubby_exe = executable('chubby',
  files(
    'commands.c', 'complete.c', 'main.c',
    'admin/backup.c', 'admin/bench.c', 'admin/can_stop.c', 'admin/cell.c', 'admin/cell_calls.c',
    'admin/cell_create.c', 'admin/cell_upload.c', 'admin/handover.c', 'admin/member.c',
    'admin/pki.c', 'admin/resize.c', 'admin/status.c', 'admin/status_ask.c',
    'admin/status_capacity.c', 'admin/status_certificates.c', 'admin/status_members.c',
    'admin/status_quorum.c', 'admin/status_stall.c', 'admin/status_versions.c',
    'admin/doctor/clients.c', 'admin/doctor/doctor.c', 'admin/doctor/elections.c',
    'admin/doctor/open_nodes.c', 'admin/doctor/principals.c', 'admin/doctor/session_files.c',
    'child/descendants.c', 'child/forward.c', 'child/freeze.c', 'child/holder.c',
    'child/holding.c', 'child/leftovers.c', 'child/nested.c', 'child/outer_locks.c',
    'child/parent.c', 'child/processes.c', 'child/run.c', 'child/signal_witness.c',
    'child/signals.c', 'child/stdin_owner.c', 'child/stop.c', 'child/supervisor.c',
    'claims/call.c', 'claims/claim.c', 'claims/extend.c', 'claims/release.c',
    'common/acl_walk.c', 'common/atomic_file.c', 'common/blockers.c', 'common/cell_choice.c',
    'common/connect.c', 'common/election.c', 'common/parents.c',
    'discovery/health_check.c', 'discovery/members.c', 'discovery/register.c',
    'fence/fence.c', 'fence/fence_command.c', 'fence/fence_drivers.c', 'fence/fence_file.c',
    'fence/fence_install.c', 'fence/fence_locks.c', 'fence/fence_mount.c',
    'fence/fence_password.c', 'fence/fence_sqlite.c', 'fence/fence_url.c',
    'files/acl.c', 'files/acl_init.c', 'files/cat.c', 'files/ls.c', 'files/mkdir.c',
    'files/multi.c', 'files/nodes.c', 'files/prune.c', 'files/put.c', 'files/rm.c', 'files/stat.c',
    'inspect/check.c', 'inspect/deadlocks.c', 'inspect/history.c', 'inspect/history_limits.c',
    'inspect/history_search.c', 'inspect/line.c', 'inspect/lock_list.c', 'inspect/locks.c',
    'inspect/overlap.c',
    'inspect/party.c', 'inspect/revoke.c', 'inspect/session.c', 'inspect/session_show.c',
    'inspect/sessions.c', 'inspect/shard_list.c', 'inspect/top.c', 'inspect/waits_dot.c',
    'inspect/waits_show.c', 'inspect/who.c', 'inspect/who_causes.c', 'inspect/who_semaphore.c',
    'locks/barrier.c', 'locks/elect.c', 'locks/key_name.c', 'locks/leader.c', 'locks/lock.c',
    'locks/once.c', 'locks/queue.c', 'locks/queue_job.c', 'locks/queue_manage.c',
    'locks/queue_work.c', 'locks/semaphore.c', 'locks/shards.c', 'locks/wait.c', 'locks/watch.c',
    'locks/watch_burst.c', 'locks/watch_show.c',
    'reap/follow.c', 'reap/proof.c', 'reap/reap.c', 'reap/reporter.c', 'reap/target.c',
    'reap/wrap.c',
    'space/capacity.c', 'space/du.c', 'space/quota.c', 'space/usage.c'),
  fence_scripts,
  link_with: commit_lib,
  dependencies: [cli_parse_dep, chubby_client_dep, pki_dep, static_dep], install: true)
install_man('chubby.1')
subdir('completion')
