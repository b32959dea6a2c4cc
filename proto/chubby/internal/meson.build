status_pb = custom_target('status_pb', input: 'status.proto',
  kwargs: pb_target, command: pb_command + 'chubby/internal/status.proto')
peer_pb = custom_target('peer_pb', input: 'peer.proto',
  kwargs: pb_target, command: pb_command + 'chubby/internal/peer.proto')
record_pb = custom_target('record_pb', input: 'record.proto', depend_files: 'peer.proto',
  kwargs: pb_target, command: pb_command + 'chubby/internal/record.proto')
internal_pb = [peer_pb[0], record_pb[0]]
