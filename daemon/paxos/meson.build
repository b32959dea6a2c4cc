paxos_lib = static_library('paxos',
  files(
    'acceptor.c', 'core.c', 'disks.c', 'election.c', 'fanout.c', 'fetch.c', 'flow.c',
    'invariants.c', 'lead.c', 'learner.c', 'lease.c', 'member_log.c', 'membership.c', 'message.c',
    'output.c', 'proposer.c', 'reports.c', 'seen.c', 'stall.c', 'step.c', 'tail.c', 'timescale.c',
    'value.c',
    'recovery/contradiction.c', 'recovery/recall.c', 'recovery/vetting.c'),
  include_directories: [lib_inc, daemon_inc], dependencies: base_dep)
paxos_dep = declare_dependency(link_with: paxos_lib, include_directories: daemon_inc, dependencies: base_dep)
