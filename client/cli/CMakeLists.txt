# muster. All but main() is a library, so that tests can use it.
add_library(muster_cli STATIC cli.c commands.c interrupt.c list_pages.c options.c program_exec.c
                              relative_time.c)
target_link_libraries(
  muster_cli
  PUBLIC muster_feed muster_input muster_rows muster_scheduler muster_web_auth muster_worker)
foreach(folder term submit jobs import schedule cluster top bench up)
  add_subdirectory(${folder})
endforeach()

add_executable(muster-cli main.c)
target_link_libraries(muster-cli PRIVATE muster_cli)
set_target_properties(muster-cli PROPERTIES OUTPUT_NAME muster)
