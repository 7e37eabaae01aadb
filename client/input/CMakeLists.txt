# Jobs from files and request bodies.
add_library(muster_input STATIC format_hints.c idempotency_keys.c lines.c ndjson.c row_hints.c)
target_link_libraries(muster_input PUBLIC muster_client)
# Rows of data, for muster import.
add_library(muster_rows STATIC csv.c csv_header.c decoder.c rows.c)
target_link_libraries(muster_rows PUBLIC muster_proto PRIVATE PkgConfig::ZLIB)
