# Containers, errors and limits.
add_library(
  muster_base STATIC
  blob.c buf.c commit.c crc32c.c err.c hash.c heap.c histogram.c idmap.c slice.c strmap.c
  value_cut.c
  wire_read.c)
target_link_libraries(muster_base PUBLIC muster_flags)
add_subdirectory(text)
add_subdirectory(os)

# The commit, for the programs and libmuster. Every build checks whether it has changed.
set(commit_source ${CMAKE_CURRENT_BINARY_DIR}/build_commit.c)
add_custom_target(
  muster_commit_source
  COMMAND ${CMAKE_COMMAND} -D SOURCE_DIR=${PROJECT_SOURCE_DIR} -D OUTPUT=${commit_source}
          -D MUSTER_COMMIT=${MUSTER_COMMIT} -P ${CMAKE_CURRENT_SOURCE_DIR}/commit.cmake
  BYPRODUCTS ${commit_source}
  COMMENT "Checking the commit"
  VERBATIM)
add_library(muster_commit OBJECT ${commit_source})
target_link_libraries(muster_commit PRIVATE muster_flags)
