add_library(
  muster_base STATIC
  base/access.c
  base/backoff.c
  base/backoff_parse.c
  base/blob.c
  base/buf.c
  base/control.c
  base/crc32c.c
  base/duration.c
  base/encoding.c
  base/err.c
  base/file.c
  base/handle.c
  base/hash.c
  base/heap.c
  base/help.c
  base/hex.c
  base/histogram.c
  base/idmap.c
  base/job_id.c
  base/job_state.c
  base/name.c
  base/nearest.c
  base/notify.c
  base/schedule.c
  base/signals.c
  base/size.c
  base/sought.c
  base/strmap.c
  base/timestamp.c
  base/traceparent.c
  base/wire_read.c
  base/words.c)
target_include_directories(muster_base PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(muster_base PUBLIC muster_flags)

add_library(
  muster_proto STATIC
  access_file.c
  job_options.c
  json.c
  json_mend.c
  json_print.c
  json_text.c
  lookalike.c
  msg.c
  utf8.c
  wire.c
  wire_check.c
  wire_decode.c
  wire_table.c)
target_link_libraries(muster_proto PUBLIC muster_base PkgConfig::JANSSON PRIVATE PkgConfig::MSGPACK)

# Connections are separate because the rest needs no ZeroMQ.
add_library(muster_conn STATIC conn.c curve.c endpoint_form.c endpoints.c handshake.c lookup.c transport.c)
target_link_libraries(muster_conn PUBLIC muster_base PkgConfig::ZMQ PRIVATE Threads::Threads)

# Files that people write are separate because the library does not link libyaml.
add_library(
  muster_yaml STATIC
  option_names.c
  program_options.c
  setting_file.c
  setting_table.c
  yaml_anchor.c
  yaml_doubt.c
  yaml_fault.c
  yaml_file.c
  yaml_keys.c
  yaml_tree.c
  yaml_value.c)
target_link_libraries(muster_yaml PUBLIC muster_proto PRIVATE PkgConfig::YAML)
