wraps = []
foreach name : ['sim_host_init', 'sim_disk_synced', 'sim_disk_crash', 'paxos_new', 'paxos_step',
  'paxos_output', 'write_promise', 'lead_start', 'reports_get', 'tail_put',
  'send_after', 'learner_choose_next', 'output_choose', 'lease_grant',
  'acceptor_on_release', 'engine_output', 'engine_answers', 'sim_check_read', 'abort']
  wraps += '-Wl,--wrap=' + name
endforeach
spec_sim = executable('sim-log', 'recorder.c', '../common/flush.c', sim_main,
  custom_target('log-bugs', kwargs: spec_bugs), objects: spec_sim_objects,
  include_directories: spec_sim_inc, dependencies: sim_deps, c_args: '-DSIM_MUTANTS',
  link_args: wraps)
