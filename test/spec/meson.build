# The specifications in Promela, and the simulators whose runs are checked against them: README.md.

# With link-time optimization, --wrap also redirects calls within a file, so traces would be wrong.
if get_option('b_lto')
  subdir_done()
endif

spec_check = find_program('check')
spec_trace = find_program('trace')

# A layer's simulator consists of these, its recorder, and copies of the sources with its bugs.
spec_sim_objects = sim_exe.extract_objects(sim_sources, sim_driver)
spec_sim_inc = [lib_inc, daemon_inc,
  include_directories('../sim', '../../daemon/paxos', '../../daemon/engine')]

foreach layer : ['locks', 'log']
  bug_table = files(layer / 'bugs.txt')
  bug_files = run_command(mutate, bug_table, check: true).stdout().split()
  bug_copies = ['mutants_planted.c']
  bug_inputs = []
  foreach path : bug_files
    bug_copies += path.replace('/', '__')
    bug_inputs += meson.project_source_root() / path
  endforeach
  spec_bugs = {'input': bug_table, 'output': bug_copies, 'depend_files': bug_inputs,
    'command': [mutate, '@INPUT@', meson.project_source_root(), '@OUTDIR@', bug_files]}
  subdir(layer) # defines spec_sim

  test('spec-' + layer, spec_check, args: layer, suite: ['spec', 'slow', 'gate'], timeout: 300)
  test('spec-' + layer + '-traces', spec_trace, args: [layer, spec_sim], suite: ['spec', 'slow'],
    timeout: 240)
  test('spec-' + layer + '-new-seeds', spec_trace, args: [layer, spec_sim, '--new-seeds', '200'],
    suite: ['spec', 'slow', 'soak-consensus'], timeout: 3000, priority: 1)
endforeach

test('spec-log-gate', spec_check, args: ['log', '--gate'], suite: ['spec', 'slow', 'soak-consensus'],
  timeout: 3000, priority: 1)
