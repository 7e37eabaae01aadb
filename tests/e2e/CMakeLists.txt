# Clusters on several hosts: one test for each file, with the programs of this build. Exit 77: not possible here.
function(muster_e2e name)
  add_test(NAME e2e.${name}
           COMMAND ${MUSTER_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_${name}.py
                   ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  # These wait more than they compute: who starts first ends beside the others.
  set_tests_properties(e2e.${name} PROPERTIES LABELS e2e SKIP_RETURN_CODE 77 COST 100)
endfunction()

muster_e2e(broker_host)
muster_e2e(compose)
muster_e2e(compose_file)
muster_e2e(image)
muster_e2e(kubernetes)
muster_e2e(mac)
muster_e2e(names)
muster_e2e(partitions)
muster_e2e(workers)
set_tests_properties(e2e.compose PROPERTIES COST 1000 TIMEOUT 1200) # the first time it builds the image
set_tests_properties(e2e.mac PROPERTIES TIMEOUT 1200) # and this one the libraries
# Or each would build the image.
set_tests_properties(e2e.image e2e.kubernetes e2e.mac PROPERTIES DEPENDS e2e.compose)
set(containers e2e.compose e2e.compose_file e2e.image e2e.kubernetes e2e.mac)
set_property(TEST ${containers} APPEND PROPERTY LABELS containers)
muster_nightly(${containers})
