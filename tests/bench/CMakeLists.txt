# The programs of ./run bench: `ninja bench_programs`. Test builds include them so that they keep
# compiling.
if(MUSTER_TESTS)
  set(by_default ALL)
endif()
add_custom_target(bench_programs ${by_default})

function(muster_bench_program name)
  add_executable(${name} EXCLUDE_FROM_ALL ${ARGN})
  target_link_libraries(${name} PRIVATE muster_base muster_flags Threads::Threads)
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bench)
  add_dependencies(bench_programs ${name})
endfunction()

muster_bench_program(peer_load peer_load.c peer_beanstalkd.c peer_gearmand.c peer_redis.c conn.c
                     tally.c)
muster_bench_program(bare_limit limit.c limit_server.c limit_store.c tally.c)
target_link_libraries(bare_limit PRIVATE PkgConfig::ZMQ PkgConfig::LMDB)

if(MUSTER_WEB)
  muster_bench_program(bare_http bare_http.c)
  target_link_libraries(bare_http PRIVATE PkgConfig::MHD)
endif()

if(PQ_FOUND)
  muster_bench_program(skip_locked skip_locked.c tally.c)
  target_link_libraries(skip_locked PRIVATE PkgConfig::PQ)
endif()

add_subdirectory(flow_load)
add_subdirectory(links)
add_subdirectory(relay)

include(../lib/preload.cmake)
muster_preload(slow_sync EXCLUDE_FROM_ALL)
add_dependencies(bench_programs slow_sync)

muster_bench_program(schedule_bench schedule_bench.c)
target_link_libraries(schedule_bench PRIVATE muster_scheduler)

# The connection benchmark implements CURVE itself.
if(MUSTER_TESTS)
  set(needed REQUIRED)
endif()
pkg_check_modules(SODIUM ${needed} IMPORTED_TARGET libsodium)
if(SODIUM_FOUND)
  add_library(bench_zmtp STATIC EXCLUDE_FROM_ALL zmtp.c curvezmq.c)
  target_link_libraries(bench_zmtp PUBLIC muster_conn PRIVATE muster_flags PkgConfig::SODIUM)

  muster_bench_program(handshakes handshakes.c tally.c)
  target_link_libraries(handshakes PRIVATE bench_zmtp)

  # It expects musterd in its own folder.
  add_executable(worker_crowd EXCLUDE_FROM_ALL worker_crowd.c crowd.c)
  target_link_libraries(worker_crowd PRIVATE muster_cli muster_worker bench_zmtp muster_flags)
  add_dependencies(bench_programs worker_crowd)
endif()
if(MUSTER_TESTS)
  pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
  add_executable(test_zmtp test_zmtp.c)
  target_link_libraries(test_zmtp PRIVATE bench_zmtp muster_flags PkgConfig::CMOCKA)
  set_target_properties(test_zmtp PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  add_test(NAME bench.zmtp COMMAND test_zmtp)
  set_tests_properties(bench.zmtp PROPERTIES LABELS bench)

  set(few --json --seconds 1 --jobs 5000 --data ${CMAKE_BINARY_DIR})
  add_test(NAME bench.crowd COMMAND worker_crowd ${few} --workers 50)
  add_test(NAME bench.crowd_curve COMMAND worker_crowd ${few} --workers 500 --curve)
  set_tests_properties(bench.crowd bench.crowd_curve PROPERTIES LABELS bench
                                                                SKIP_RETURN_CODE 77)
endif()

# Few jobs and no network. Exit 77: the build folder is on tmpfs.
if(MUSTER_TESTS)
  add_test(NAME bench.smoke COMMAND ${MUSTER_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_bench.py
                                    ${CMAKE_BINARY_DIR})
  add_test(NAME bench.cloud COMMAND ${MUSTER_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_cloud.py
                                    ${CMAKE_BINARY_DIR})
  set_tests_properties(bench.smoke bench.cloud PROPERTIES LABELS bench SKIP_RETURN_CODE 77)
  muster_nightly(bench.smoke) # slow, and the benchmarks rarely change
endif()
