# Converts docs/man/NAME.SECTION.md and two other documents to man pages, in man/ of the build folder.
# Without lowdown or Python, everything else is built.
find_program(LOWDOWN lowdown)
find_program(MUSTER_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH)
find_program(MUSTER_PYTHON python3)

set(able FALSE)
if(LOWDOWN AND MUSTER_PYTHON)
  # The same applies if lowdown does not know our options.
  execute_process(
    COMMAND ${MUSTER_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/roff.py
            ${CMAKE_CURRENT_SOURCE_DIR}/musterd.8.md /dev/null
    RESULT_VARIABLE failed
    OUTPUT_QUIET ERROR_QUIET)
  if(NOT failed)
    set(able TRUE)
  endif()
endif()
set(manual "") # the files made

# man_page(source NAME.SECTION [summary, see also]): the last two are for documents that are not written
# as man pages
function(man_page source name)
  string(REGEX REPLACE "^.*\\." "" section ${name})
  set(out ${PROJECT_BINARY_DIR}/man/${name})
  set(component muster) # the package that the others recommend has all pages but theirs
  if(name MATCHES "^(musterd|muster-worker)\\.[18]$")
    set(component ${CMAKE_MATCH_1})
  elseif(section EQUAL 3)
    set(component libmuster-dev)
  endif()
  install(FILES ${out} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section} COMPONENT ${component}
          OPTIONAL)
  if(NOT able)
    return()
  endif()
  set(title "")
  if(ARGC GREATER 2)
    string(REGEX REPLACE "\\.([0-9])$" "(\\1)" page ${name})
    set(title --title "${page}: ${ARGV2}" --also "${ARGV3}")
  endif()
  string(TIMESTAMP today "%Y-%m-%d" UTC) # SOURCE_DATE_EPOCH, if it is set
  add_custom_command(
    OUTPUT ${out}
    COMMAND
      ${MUSTER_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/roff.py ${title} --date ${today} --release
      "muster ${PROJECT_VERSION}" ${source} ${out}
    DEPENDS ${source} ${CMAKE_CURRENT_SOURCE_DIR}/roff.py
    COMMENT "Man page ${name}"
    VERBATIM)
  set(manual ${manual} ${out} PARENT_SCOPE)
endfunction()

file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/man)
file(GLOB pages CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.[1-9].md)
foreach(page ${pages})
  get_filename_component(name ${page} NAME)
  string(REGEX REPLACE "\\.md$" "" name ${name})
  man_page(${page} ${name})
endforeach()
man_page(${PROJECT_SOURCE_DIR}/docs/reference/exec.md muster-exec.7
         "commands as handlers of muster's jobs"
         "muster-worker(1), muster.yaml(5), libmuster(3), muster(1)")
man_page(${PROJECT_SOURCE_DIR}/proto/PROTOCOL.md muster-protocol.7
         "what muster's programs say to each other"
         "musterd(8), muster-worker(1), muster(1), libmuster(3)")

if(MUSTER_WEB AND able) # its page is a part of muster(1)
  file(WRITE ${PROJECT_BINARY_DIR}/man/muster-web.1 ".so man1/muster.1\n")
  install(FILES ${PROJECT_BINARY_DIR}/man/muster-web.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1
          COMPONENT muster-web)
endif()
if(MUSTER_ALERTS AND able) # the same
  file(WRITE ${PROJECT_BINARY_DIR}/man/muster-alerts.1 ".so man1/muster.1\n")
  install(FILES ${PROJECT_BINARY_DIR}/man/muster-alerts.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1
          COMPONENT muster-alerts)
endif()

if(manual)
  add_custom_target(man ALL DEPENDS ${manual})
else()
  message(STATUS "No man pages: lowdown (1.0 to 1.x) or python3 is missing")
endif()
