# Loaded into brokers, which may have no sanitizer: so without our flags.
add_library(record_files MODULE record_files.c)
target_compile_definitions(record_files PRIVATE _GNU_SOURCE)
target_compile_options(record_files PRIVATE -Wall -Wextra -fno-builtin -U_FORTIFY_SOURCE)
target_link_libraries(record_files PRIVATE PkgConfig::ZMQ ${CMAKE_DL_LIBS})
set_target_properties(record_files PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
add_dependencies(record_files wall_clock)

function(muster_power_cuts name)
  add_test(NAME power.${name} COMMAND ${MUSTER_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/power_cuts.py
                                      ${CMAKE_BINARY_DIR} --jobs 1 ${ARGN})
  set_tests_properties(power.${name} PROPERTIES LABELS broker SKIP_RETURN_CODE 77 COST 10)
endfunction()

muster_power_cuts(cuts --cuts 110 first-start steady growth full-log backup restore compaction
                  recovery kill crash-compaction history)
muster_power_cuts(upgrades --cuts 88 upgrade-*)
muster_power_cuts(dropped_syncs --drop-syncs first-start backup restore compaction)
muster_nightly(power.dropped_syncs) # slow, and it tests the tests
