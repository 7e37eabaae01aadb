# Exit 77: this system has no dpkg, so there is nothing to check.
add_test(NAME demo.verify COMMAND ${MUSTER_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_verify.py)
set_tests_properties(demo.verify PROPERTIES LABELS demo SKIP_RETURN_CODE 77)
add_test(NAME demo.whole COMMAND ${MUSTER_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_demo.py
                                 ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
set_tests_properties(demo.whole PROPERTIES LABELS demo COST 50)
