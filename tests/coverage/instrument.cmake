# coverage.py has CMake include this after project(): gcov counts in the core, the store and the
# wire, and nowhere else.
add_link_options(--coverage)

function(muster_instrument)
  set(counting --coverage -fprofile-update=atomic)
  target_compile_options(muster_core PRIVATE ${counting})
  target_compile_options(muster_store PRIVATE ${counting})
  file(GLOB wire ${PROJECT_SOURCE_DIR}/proto/wire/*.c)
  set_source_files_properties(${wire} TARGET_DIRECTORY muster_proto
                              PROPERTIES COMPILE_OPTIONS "${counting}")
  target_sources(musterd PRIVATE ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/save_counts.c)
endfunction()
cmake_language(DEFER CALL muster_instrument)
