# A target a reader of outside bytes: NAME_fuzz.c, what it links, and how many mutations its smoke
# makes. With -Dlibfuzzer=true (test/fuzz/run) libFuzzer drives them, else driver.c.
fuzz_targets = {
  'access': [[master_dep], 20000],
  'apply': [[codec_dep], 6000],
  'backup': [[store_dep], 300],
  'cells': [[chubby_client_dep], 10000],
  'certificate': [[tls_dep], 3000],
  'config': [[clock_watch_dep], 4000],
  'entry': [[codec_dep, fixtures['wire']], 20000],
  'fence_url': [[cli_parse_dep], 20000],
  'frame': [[codec_dep], 20000],
  'handle': [[master_dep], 20000],
  'http': [[http_parse_dep], 20000],
  'http2': [[chubby_client_dep], 20000],
  'import': [[import_tree_dep], 20000],
  'ini': [[base_dep], 20000],
  'lanes': [[wire_dep], 20000],
  'log': [[store_dep], 300],
  'master': [[master_dep, codec_dep], 5000],
  'path': [[wire_dep], 40000],
  'paxos': [[codec_dep], 5000],
  'promise': [[store_dep], 2000],
  'recipe_nodes': [[], 20000],
  'record': [[store_dep], 20000],
  'reply': [[fixtures['wire']], 20000],
  'request': [[fixtures['wire']], 20000],
  'rows': [[codec_dep], 20000],
  'sasl': [[sasl_dep, tls_dep], 10000],
  'sequencer': [[wire_dep], 40000],
  'servers': [[wire_dep], 20000],
  'session': [[session_dep], 20000],
  'settings': [[cli_parse_dep], 20000],
  'snapshot': [[store_dep], 150],
  'standard': [[standard_dep], 20000],
  'state': [[store_dep], 300],
  'value': [[paxos_dep], 20000],
  'verdict': [[chubby_client_dep, openssl_dep], 5000],
  'wal': [[store_dep], 1000],
  'zookeeper': [[fixtures['zookeeper']], 20000],
}
# Beside the target itself.
fuzz_sources = {
  'fence_url': files('../../cli/fence/fence_url.c'),
  'servers': files('../../libchubby/support/error_report.c', '../../libchubby/support/server_list.c'),
}
fuzz_inc = [lib_inc, daemon_inc, include_directories('../../cli', '../unit/cli')]

fuzz_driver = get_option('libfuzzer') ? [] : files('driver.c')
fuzz_link = get_option('libfuzzer') ? ['-fsanitize=fuzzer'] : []
fuzz_exes = []
foreach name, how : fuzz_targets
  exe = executable(name + '_fuzz', name + '_fuzz.c', fuzz_driver, fuzz_sources.get(name, []),
    include_directories: fuzz_inc, implicit_include_directories: false,
    dependencies: [how[0], base_dep], link_args: fuzz_link)
  fuzz_exes += exe
  if not get_option('libfuzzer')
    # Each input of the master target allocates 32 MiB, which MALLOC_PERTURB_ would fill.
    test('fuzz-' + name, exe,
      args: ['--rounds', how[1].to_string(), meson.current_source_dir() / 'corpus' / name],
      suite: 'fuzz', timeout: 240, env: name == 'master' ? {'MALLOC_PERTURB_': '0'} : {})
  endif
endforeach
alias_target('fuzz', fuzz_exes)

# Makes the corpora anew: build/test/fuzz/seed test/fuzz/corpus
executable('seed', 'seed.c', 'seed_http2.c', 'seed_import.c', 'seed_machines.c', 'seed_messages.c', 'seed_zookeeper.c',
  include_directories: fuzz_inc, implicit_include_directories: false,
  dependencies: [fixtures['transport'], codec_dep, master_dep, store_dep, fixtures['wire'],
    zookeeper_dep])
