pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
# cmocka 2 deprecates assert_in_range(), but cmocka 1 lacks its replacements. 2.0.1 misspells the switch.
target_compile_definitions(PkgConfig::CMOCKA INTERFACE CMOCKA_DISABLE_DEPRECATION_WARNINGS
                                                       CMOCKA_DISABLE_DEPRECTATION_WARNINGS)
# cmocka 2 has a macro stop(). Defining it for cmocka 1 too makes a function of that name fail with either version.
# Its other new macros are unlikely names, such as assert_uint_equal and will_return_int.
if(CMOCKA_VERSION VERSION_LESS 2)
  target_compile_options(PkgConfig::CMOCKA INTERFACE "-Dstop()=stop_is_a_macro_in_cmocka_2()")
endif()
# Prefer the distribution's Python: python3-zmq and python3-msgpack are installed for it.
find_program(MUSTER_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH)
find_program(MUSTER_PYTHON python3 REQUIRED)

# The short suite shares its build with the demo. Only the tests' own code is not optimized, since it
# takes longer to compile than to run. gold links its 200 programs in a third of the time.
if(NOT MUSTER_SANITIZE)
  set(CMAKE_C_FLAGS_RELWITHDEBINFO -O0)
  include(CheckLinkerFlag)
  check_linker_flag(C -fuse-ld=gold MUSTER_HAS_GOLD)
  if(MUSTER_HAS_GOLD)
    set(CMAKE_EXE_LINKER_FLAGS_RELWITHDEBINFO -fuse-ld=gold)
  endif()
endif()

# With ThreadSanitizer, only tests with threads are useful: label "threads", `ninja tsan_tests`.
set(threaded unit.broker.run.store_thread unit.client.lib.client unit.client.lib.question
             unit.worker.lib.handler.live_log unit.worker.lib.handler.pool
             unit.worker.lib.worker unit.worker.program
             integration.threads)
set(tsan_options
    "suppressions='${CMAKE_CURRENT_SOURCE_DIR}/lib/tsan.supp':exitcode=66:history_size=4")

# muster_test_threads(name): call it after the test's labels are set
function(muster_test_threads name)
  if(name IN_LIST threaded)
    set_property(TEST ${name} APPEND PROPERTY LABELS threads)
  endif()
  if(MUSTER_SANITIZE STREQUAL "thread")
    set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT "TSAN_OPTIONS=${tsan_options}")
  endif()
endfunction()

# muster_nightly(TEST...): `./run test ci` leaves these out. Call it after their labels are set.
function(muster_nightly)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS nightly)
endfunction()

# muster_brief(TEST COMMAND...): `./run test` runs the command, as TEST.brief, in place of this long
# test. Call it after the test's labels are set.
function(muster_brief test)
  get_test_property(${test} LABELS labels)
  set_property(TEST ${test} APPEND PROPERTY LABELS long)
  add_test(NAME ${test}.brief COMMAND ${ARGN})
  set_tests_properties(${test}.brief PROPERTIES LABELS "${labels}" COST 10)
endfunction()

foreach(folder lib unit fuzz core sim mutants integration power e2e demo lint schedule)
  add_subdirectory(${folder})
endforeach()

list(FILTER threaded INCLUDE REGEX "^unit")
list(TRANSFORM threaded REPLACE "^unit." "test_")
add_custom_target(tsan_tests)
add_dependencies(tsan_tests musterd muster-worker muster-cli thread_stress ${threaded})
