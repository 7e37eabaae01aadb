# Real processes, killed and restarted, with the programs of this build.

# `./run test` runs these. They need no server or browser, and take about a minute together.
set(short_suite broker bulk commands crash_loop duplicates exec file_lists first_job handshakes keys
                monitor readme_uses restart retry schedule_kills schedule_runs scheduler signal up
                web_jobs workers)

# These take longest. Tests start in the order of their COST, so that short ones end the run and no
# core is idle.
set(long conformance conformance_steps crash_loop data_sync django nextjs package postgres
         postgres_away rails released released_conformance released_data released_libraries ruby
         salvage salvage_seeded schedule_kills scheduler sdk_command sdk_shards sql_views waiting
         sidekiq sidekiq_kills sidekiq_unchanged celery celery_compared celery_kills celery_move
         released_frameworks rerun_alone sidekiq_disturbed celery_disturbed
         web_events web_history web_lost web_page_kinds web_views
         slow_links hung_broker random_stalls slow_storage)

# These test the manual, the libraries and the page's scripts, so they save time with the programs
# without sanitizers. `./run test ci` does so for all subjects. The short suite and conformance on
# the system's runtimes always keep the sanitizers.
set(unsanitized_subjects docs sdk)
set(page_tests web_browser web_lost web_page_kinds web_page_large web_page_steps web_pictures
               web_reports web_search web_views)

# Each release is built by a test of its own, so that those that need it do not wait on their clock.
foreach(release FIRST SECOND THIRD FOURTH FIFTH SIXTH SEVENTH)
  add_test(NAME build_release.${release}
           COMMAND ${MUSTER_PYTHON} -B -m lib.released ${release}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(
    build_release.${release}
    PROPERTIES FIXTURES_SETUP release_${release} SKIP_RETURN_CODE 77 COST 100
               ENVIRONMENT_MODIFICATION MUSTER_BIN=set:${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
endforeach()

# muster_integration_test(TEST NAME [VARIABLE=set:VALUE...]): TEST runs test_NAME.py, and has its
# folder's name as a label. The name FILE.CLASS runs one class of test_FILE.py.
function(muster_integration_test test name)
  cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME subject)
  string(REPLACE "." ";" class ${name})
  list(POP_FRONT class file)
  add_test(NAME ${test}
           COMMAND ${MUSTER_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_${file}.py
                   ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${class})
  set(environment PYTHONPATH=set:${CMAKE_CURRENT_FUNCTION_LIST_DIR}
                  TEST_BUILD=set:${CMAKE_BINARY_DIR} ${ARGN})
  if(file IN_LIST short_suite OR test MATCHES "^integration.conformance")
    list(APPEND environment PREFER_PLAIN_PROGRAMS=unset:)
  elseif(subject IN_LIST unsanitized_subjects OR file IN_LIST page_tests)
    list(APPEND environment PREFER_PLAIN_PROGRAMS=set:1)
  endif()
  set_tests_properties(${test} PROPERTIES LABELS "integration;${subject}" SKIP_RETURN_CODE 77
                                          COST 10 ENVIRONMENT_MODIFICATION "${environment}")
  if(file IN_LIST short_suite)
    set_property(TEST ${test} APPEND PROPERTY LABELS short)
  endif()
  if(file IN_LIST long)
    set_tests_properties(${test} PROPERTIES COST 50)
  endif()
  file(STRINGS test_${file}.py imported REGEX "^from lib.released import ")
  string(REGEX MATCHALL "FIRST|SECOND|THIRD|FOURTH|FIFTH|SIXTH|SEVENTH" releases "${imported}")
  list(TRANSFORM releases PREPEND release_)
  set_tests_properties(${test} PROPERTIES FIXTURES_REQUIRED "${releases}")
  muster_test_threads(${test})
endfunction()

# muster_current(NAME...): the tests current.NAME, on the runtimes of lib/runtimes.py
function(muster_current)
  foreach(name IN LISTS ARGN)
    muster_integration_test(current.${name} ${name} CURRENT_RUNTIMES=set:1)
    muster_nightly(current.${name})
  endforeach()
endfunction()

# muster_integration(NAME...): the tests integration.NAME, and for conformance also current.NAME
function(muster_integration)
  foreach(name IN LISTS ARGN)
    muster_integration_test(integration.${name} ${name})
    if(name MATCHES "^conformance")
      muster_current(${name})
    endif()
  endforeach()
endfunction()

foreach(folder jobs worker broker schedules security postgres web alerts release docs sdk)
  add_subdirectory(${folder})
endforeach()

# Uses the library from many threads at once; mainly for ThreadSanitizer (./run test all).
add_executable(thread_stress stress/stress.c)
target_link_libraries(thread_stress PRIVATE muster_client muster_worker muster_flags Threads::Threads)
set_target_properties(thread_stress PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
