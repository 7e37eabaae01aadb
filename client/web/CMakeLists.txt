# muster-web. All but main() is a library, so that tests can use it.
add_subdirectory(auth)
if(NOT MUSTER_WEB)
  return()
endif()
add_library(muster_web STATIC loop.c openapi.c options.c routes.c standby.c)
target_link_libraries(
  muster_web
  PUBLIC muster_feed muster_input muster_schedules muster_web_auth PkgConfig::MHD PkgConfig::CZMQ)
foreach(folder http request api events history)
  add_subdirectory(${folder})
endforeach()
set(folder ${CMAKE_CURRENT_SOURCE_DIR})
set_source_files_properties(openapi.c PROPERTIES OBJECT_DEPENDS ${folder}/openapi.json
                                                 COMPILE_OPTIONS "-Wa,-I${folder}")
include(page/page.cmake)

add_executable(muster-web main.c)
target_link_libraries(muster-web PRIVATE muster_web)
