# Messages and their codec.
add_library(
  muster_proto STATIC
  map_writer.c msg.c option_fields.c wire.c wire_check.c wire_decode.c wire_table.c)
target_link_libraries(muster_proto PUBLIC muster_base PkgConfig::JANSSON PRIVATE PkgConfig::MSGPACK)
