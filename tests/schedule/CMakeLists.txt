# Compares due times of schedules with those of other libraries.
add_executable(next_times next_times.c)
target_link_libraries(next_times PRIVATE muster_schedules muster_flags)
set_target_properties(next_times PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
add_test(NAME schedule.cases COMMAND ${MUSTER_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_cases.py
                                     $<TARGET_FILE:next_times> $<TARGET_FILE:muster-cli>)
set_tests_properties(schedule.cases PROPERTIES LABELS schedule)
