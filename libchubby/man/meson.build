# Pages, and the further names under which each is found.
man3 = {
  'chubby': ['libchubby', 'chubby_version'],
  'chubby_get_acl': ['chubby_set_acl'],
  'chubby_acquire': ['chubby_acquire_options_default', 'chubby_release', 'chubby_sequencer',
    'chubby_token', 'chubby_is_held', 'chubby_set_sequencer', 'chubby_check_sequencer'],
  'chubby_call': ['chubby_call_is_done', 'chubby_call_wait', 'chubby_call_cancel',
    'chubby_call_discard', 'chubby_open_start', 'chubby_open_finish', 'chubby_close_start',
    'chubby_get_start', 'chubby_get_finish', 'chubby_read_start', 'chubby_read_finish',
    'chubby_watch_start', 'chubby_watch_finish', 'chubby_changes_start', 'chubby_changes_finish',
    'chubby_stat_start', 'chubby_stat_finish',
    'chubby_set_start', 'chubby_set_finish', 'chubby_delete_start', 'chubby_delete_finish',
    'chubby_read_dir_start', 'chubby_read_dir_finish', 'chubby_get_acl_start', 'chubby_get_acl_finish',
    'chubby_set_acl_start', 'chubby_set_acl_finish', 'chubby_acquire_start',
    'chubby_acquire_finish', 'chubby_release_start', 'chubby_release_finish',
    'chubby_check_sequencer_start', 'chubby_check_sequencer_finish', 'chubby_multi_start',
    'chubby_multi_finish', 'chubby_multi_numbered_finish'],
  'chubby_config_new': ['chubby_config_set', 'chubby_config_free', 'chubby_config_connect',
    'chubby_config_connect_start'],
  'chubby_connect': ['chubby_connect_start', 'chubby_options_default', 'chubby_disconnect', 'chubby_share_connections', 'chubby_use_tls',
    'chubby_session_id', 'chubby_session_is_safe', 'chubby_session_lease_left_ms'],
  'chubby_error': ['chubby_code_name', 'chubby_code_text'],
  'chubby_get': ['chubby_read', 'chubby_stat', 'chubby_set', 'chubby_delete', 'chubby_read_dir',
    'chubby_contents_free', 'chubby_dir_free'],
  'chubby_lock': ['chubby_lock_all', 'chubby_unlock', 'chubby_lock_token',
    'chubby_lock_sequencer', 'chubby_lock_is_held', 'chubby_lock_handle'],
  'chubby_multi': ['chubby_multi_numbered'],
  'chubby_open': ['chubby_close', 'chubby_poison', 'chubby_path'],
  'chubby_watch': ['chubby_next_event', 'chubby_event_free', 'chubby_changes',
    'chubby_changes_free'],
}
foreach page, names : man3
  install_man(page + '.3')
  foreach name : names
    install_symlink(name + '.3', pointing_to: page + '.3',
      install_dir: get_option('mandir') / 'man3')
  endforeach
endforeach
