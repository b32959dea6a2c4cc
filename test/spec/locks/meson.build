spec_sim = executable('sim-locks', 'recorder.c', 'recorder_client.c', '../common/flush.c', sim_main,
  custom_target('locks-bugs', kwargs: spec_bugs),
  objects: spec_sim_objects, include_directories: spec_sim_inc, dependencies: sim_deps,
  c_args: '-DSIM_MUTANTS',
  link_args: ['-Wl,--wrap=sim_trace,--wrap=cache_answer,--wrap=propose,--wrap=cell_apply',
    '-Wl,--wrap=claim_applied,--wrap=call_pend,--wrap=link_answered,--wrap=abort',
    '-Wl,--wrap=sim_origin_make'])
