# The library, libmuster.so and libmuster.a, from the same objects as the programs, and the files that
# help other projects find it.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

set(map ${PROJECT_SOURCE_DIR}/client/package/libmuster.map)
set(objects $<TARGET_OBJECTS:muster_client> $<TARGET_OBJECTS:muster_worker>
            $<TARGET_OBJECTS:muster_commit>)

add_library(muster SHARED ${objects})
add_library(muster::muster ALIAS muster)
set_target_properties(
  muster PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION 0 LINK_DEPENDS ${map})
target_link_options(muster PRIVATE -Wl,--version-script=${map} -Wl,--as-needed)
target_link_libraries(muster PRIVATE muster_proto muster_conn PkgConfig::ZMQ Threads::Threads)
target_include_directories(
  muster INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/client/include>
                   $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)

# One object with everything, in which only the public functions are global, so that our internal
# names cannot collide with the program's.
set(archive ${CMAKE_CURRENT_BINARY_DIR}/libmuster.a)
set(object ${CMAKE_CURRENT_BINARY_DIR}/muster-all.o)
add_custom_command(
  OUTPUT ${archive}
  COMMAND
    ${CMAKE_LINKER} -r -o ${object} ${objects}
    $<TARGET_FILE:muster_conn> $<TARGET_FILE:muster_proto> $<TARGET_FILE:muster_base>
  COMMAND ${CMAKE_OBJCOPY} --wildcard --keep-global-symbol=muster_* ${object}
  COMMAND ${CMAKE_COMMAND} -E rm -f ${archive}
  COMMAND ${CMAKE_AR} qcs ${archive} ${object}
  DEPENDS muster_client muster_worker muster_commit muster_conn muster_proto muster_base ${objects}
  COMMAND_EXPAND_LISTS VERBATIM
  COMMENT "Linking libmuster.a")
add_custom_target(muster_static ALL DEPENDS ${archive})

# ---- files for `cmake --install`; each component is a package (debian.cmake) ----

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME libmuster-dev)
set(package ${CMAKE_INSTALL_LIBDIR}/cmake/muster)
configure_package_config_file(
  ${PROJECT_SOURCE_DIR}/client/package/musterConfig.cmake.in ${PROJECT_BINARY_DIR}/musterConfig.cmake
  INSTALL_DESTINATION ${package}
  PATH_VARS CMAKE_INSTALL_LIBDIR CMAKE_INSTALL_INCLUDEDIR)
# Later versions keep every function, so a project that asks for 0.1 accepts 1.0.
write_basic_package_version_file(${PROJECT_BINARY_DIR}/musterConfigVersion.cmake
                                 COMPATIBILITY AnyNewerVersion)
# For programs that link libzmq.a too. Some of libzmq's .pc files name an archive that the linker does
# not find.
list(TRANSFORM ZMQ_STATIC_LDFLAGS REPLACE "^lib(.+)\\.a$" "-l\\1" OUTPUT_VARIABLE zmq_private)
list(JOIN zmq_private " " zmq_private)
# The prefix is only known at installation.
install(
  CODE "set(CMAKE_INSTALL_FULL_LIBDIR \"\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_LIBDIR}\")
        set(CMAKE_INSTALL_FULL_INCLUDEDIR \"\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_INCLUDEDIR}\")
        set(PROJECT_VERSION ${PROJECT_VERSION})
        set(ZMQ_PRIVATE \"${zmq_private}\")
        configure_file(\"${PROJECT_SOURCE_DIR}/client/package/muster.pc.in\"
                       \"${PROJECT_BINARY_DIR}/muster.pc\" @ONLY)")
install(FILES ${PROJECT_BINARY_DIR}/muster.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
install(FILES ${PROJECT_BINARY_DIR}/musterConfig.cmake
              ${PROJECT_BINARY_DIR}/musterConfigVersion.cmake DESTINATION ${package})
install(TARGETS muster EXPORT musterTargets
        LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT libmuster0
                NAMELINK_COMPONENT libmuster-dev)
install(EXPORT musterTargets NAMESPACE muster:: DESTINATION ${package})
install(FILES ${archive} DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(DIRECTORY ${PROJECT_SOURCE_DIR}/client/include/muster
        DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} FILES_MATCHING PATTERN "*.h")
install(TARGETS musterd RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT musterd)
install(TARGETS muster-worker RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT muster-worker)
install(TARGETS muster-cli RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT muster)
if(MUSTER_WEB)
  install(TARGETS muster-web RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT muster-web)
endif()
if(MUSTER_ALERTS)
  install(TARGETS muster-alerts RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT muster-alerts)
endif()
