# cmocka tests, in the same folders as their sources.

# Each takes seconds, so it starts early, and `./run test quick` leaves it out.
set(slow proto.base.map proto.settings.yaml.yaml broker.core.clients.waits broker.core.jobs.due
         broker.core.jobs.set_aside broker.core.requests.questions broker.store.backup.backup
         broker.store.backup.failures broker.store.lmdb.damage broker.store.lmdb.diskfull broker.store.ops.list
         broker.store.random broker.store.room
         client.cron.cron_random client.cron.plan client.cron.zone.zones client.lib.default_timeout)

# muster_unit(LIBRARIES PATH... [SOURCES FILE...] [WRAP FUNCTION...]): for each PATH, such as
# base/blob, a program from base/test_blob.c, and a ctest called unit.proto.base.blob.
function(muster_unit libraries)
  cmake_parse_arguments(PARSE_ARGV 1 with "" "" "SOURCES;WRAP")
  list(TRANSFORM with_WRAP PREPEND -Wl,--wrap=)
  cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME top)
  foreach(path IN LISTS with_UNPARSED_ARGUMENTS)
    string(REPLACE "/" "." name ${top}/${path})
    string(REGEX REPLACE "([^/]+)$" "test_\\1.c" source ${path})
    add_executable(test_${name} ${source} ${with_SOURCES})
    target_link_libraries(test_${name} PRIVATE ${libraries} muster_flags PkgConfig::CMOCKA)
    target_link_options(test_${name} PRIVATE ${with_WRAP})
    target_compile_definitions(test_${name} PRIVATE SOURCE_DIR="${PROJECT_SOURCE_DIR}")
    add_test(NAME unit.${name} COMMAND test_${name})
    set_tests_properties(unit.${name} PROPERTIES LABELS unit)
    if(name IN_LIST slow)
      set_property(TEST unit.${name} APPEND PROPERTY LABELS slow)
      set_tests_properties(unit.${name} PROPERTIES COST 10)
    endif()
    muster_test_threads(unit.${name})
  endforeach()
endfunction()

set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
foreach(folder proto broker worker client)
  add_subdirectory(${folder})
endforeach()
