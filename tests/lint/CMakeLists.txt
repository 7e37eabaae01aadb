# ./run lint checks the sources; this tests the checks.
add_test(NAME lint.checks COMMAND ${MUSTER_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_lint.py)
set_tests_properties(lint.checks PROPERTIES LABELS lint COST 50)
muster_nightly(lint.checks) # slow, and the checks rarely change
add_test(NAME lint.library_checks
         COMMAND ${MUSTER_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_library_checks.py)
set_tests_properties(lint.library_checks PROPERTIES LABELS lint)
