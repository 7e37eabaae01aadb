# Fuzzers. In the build that fuzz.py configures, they are linked with libFuzzer. In all others, they
# only replay inputs, and the suite gives them their corpus and mutations of it.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
add_library(fuzz_driver OBJECT fuzz.c)
target_link_libraries(fuzz_driver PUBLIC muster_base)
if(CMAKE_BUILD_TYPE STREQUAL "Fuzz")
  target_link_options(fuzz_driver INTERFACE -fsanitize=fuzzer)
else()
  add_library(fuzz_replay STATIC replay.c)
  target_link_libraries(fuzz_replay PRIVATE muster_flags)
  target_link_libraries(fuzz_driver PUBLIC fuzz_replay)
endif()

# muster_fuzzer(NAME LIBRARY...): a program from fuzz_NAME.c, and a ctest called fuzz.NAME.
function(muster_fuzzer name)
  add_executable(fuzz_${name} fuzz_${name}.c)
  target_link_libraries(fuzz_${name} PRIVATE fuzz_driver ${ARGN})
  add_test(NAME fuzz.${name} COMMAND ${MUSTER_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/corpus.py
                                     $<TARGET_FILE:fuzz_${name}>)
  set_tests_properties(fuzz.${name} PROPERTIES LABELS unit TIMEOUT 60)
endfunction()

muster_fuzzer(cron muster_cron)
muster_fuzzer(json json_reference)
muster_fuzzer(rows muster_rows muster_input PkgConfig::ZLIB
              -Wl,--wrap=read,--wrap=decoder_read_more)
muster_fuzzer(wire muster_run muster_schedules)
muster_fuzzer(zone muster_cron)
if(MUSTER_ALERTS)
  # The broker and the worker give the functions for their settings the same names.
  add_library(worker_settings OBJECT worker_settings.c ${PROJECT_SOURCE_DIR}/worker/config.c
                                     ${PROJECT_SOURCE_DIR}/worker/lib/queue_list.c)
  target_link_libraries(worker_settings PUBLIC muster_client muster_settings)
  foreach(name config_init config_fini config_take config_settings)
    target_compile_definitions(worker_settings PRIVATE ${name}=worker_${name})
  endforeach()
  muster_fuzzer(settings worker_settings muster_run muster_schedules muster_alerts
                -Wl,--wrap=file_read,--wrap=getenv)
endif()

muster_fuzzer(handler muster_exec)
muster_fuzzer(inbox muster_run core_harness)
muster_fuzzer(store muster_run store_fixture core_harness)
target_sources(fuzz_store PRIVATE small_store.c store_exercise.c)
if(MUSTER_WEB)
  muster_fuzzer(files muster_web muster_store)
  muster_fuzzer(http muster_web)
  target_sources(fuzz_http PRIVATE http_exchange.c)
endif()
