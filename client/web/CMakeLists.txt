# muster-web. All but main() is a library, so that tests can use it.
add_subdirectory(auth)
if(NOT MUSTER_WEB)
  return()
endif()
add_library(muster_web STATIC loop.c options.c routes.c standby.c)
set(web_libraries muster_feed muster_input muster_schedules muster_web_auth PkgConfig::MHD
                  PkgConfig::CZMQ)
target_link_libraries(muster_web PUBLIC ${web_libraries})
foreach(folder http celery request api events history)
  add_subdirectory(${folder})
endforeach()

# These sources embed files with .incbin. ccache's depend mode does not notice when such a file
# changes, so they are compiled without ccache.
add_library(muster_web_embedded OBJECT openapi.c)
set_target_properties(muster_web_embedded PROPERTIES C_COMPILER_LAUNCHER "")
target_link_libraries(muster_web_embedded PRIVATE ${web_libraries})
target_sources(muster_web PRIVATE $<TARGET_OBJECTS:muster_web_embedded>)
set(folder ${CMAKE_CURRENT_SOURCE_DIR})
set_source_files_properties(openapi.c PROPERTIES OBJECT_DEPENDS ${folder}/openapi.json
                                                 COMPILE_OPTIONS "-Wa,-I${folder}")
include(page/page.cmake)

add_executable(muster-web main.c)
target_link_libraries(muster-web PRIVATE muster_web)
