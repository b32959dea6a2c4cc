public_proto = files('chubby.proto', 'admin.proto')
install_data(public_proto, install_dir: get_option('datadir') / 'chubby/proto/chubby/v1')

chubby_pb = custom_target('chubby_pb', input: 'chubby.proto',
  kwargs: pb_target, command: pb_command + 'chubby/v1/chubby.proto')
admin_pb = custom_target('admin_pb', input: 'admin.proto', depend_files: 'chubby.proto',
  kwargs: pb_target, command: pb_command + 'chubby/v1/admin.proto')
public_pb = [chubby_pb[0], admin_pb[0]]
