# Containers, errors and limits.
add_library(
  muster_base STATIC
  blob.c buf.c crc32c.c err.c hash.c heap.c histogram.c idmap.c slice.c strmap.c wire_read.c)
target_link_libraries(muster_base PUBLIC muster_flags)
add_subdirectory(text)
add_subdirectory(os)
