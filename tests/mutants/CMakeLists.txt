# ./run mutants tries them; this only checks that they still fit the source.
add_test(NAME mutants.apply COMMAND ${MUSTER_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/mutants.py --check)
set_tests_properties(mutants.apply PROPERTIES LABELS lint SKIP_RETURN_CODE 77)
