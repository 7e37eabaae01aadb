# What tests of several folders share.
add_library(fake_broker STATIC fake_broker.c)
target_link_libraries(fake_broker PUBLIC muster_proto PkgConfig::ZMQ PkgConfig::CMOCKA)

add_library(store_mem STATIC store_mem.c)
target_link_libraries(store_mem PUBLIC muster_store PRIVATE muster_flags)

add_library(json_reference STATIC json_reference.c)
target_link_libraries(json_reference PUBLIC muster_proto PRIVATE muster_flags)

# Programs that link these have the named functions wrapped.
add_library(sweep STATIC sweep.c)
target_link_libraries(sweep PUBLIC muster_base PRIVATE muster_flags)
foreach(name malloc calloc realloc strdup idmap_put strmap_put)
  target_link_options(sweep INTERFACE LINKER:--wrap=${name},--undefined=__wrap_${name})
endforeach()
add_library(sweep_store STATIC sweep_store.c)
target_link_libraries(sweep_store PUBLIC sweep muster_store PRIVATE muster_flags)
foreach(name batch_alloc batch_op batch_copy batch_hold page_alloc)
  target_link_options(sweep_store INTERFACE LINKER:--wrap=${name},--undefined=__wrap_${name})
endforeach()

include(preload.cmake)
foreach(name count_malloc hold_sync page_size sleep_clock slow_writes user_lookup wall_clock)
  muster_preload(${name})
endforeach()

foreach(name scripts summary)
  add_test(NAME run.${name} COMMAND ${MUSTER_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_${name}.py)
  set_tests_properties(run.${name} PROPERTIES LABELS unit)
endforeach()
