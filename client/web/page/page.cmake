# The page's files, gzipped into muster-web: those of files.def.
set(page ${CMAKE_CURRENT_SOURCE_DIR}/page)
set(page_made ${CMAKE_CURRENT_BINARY_DIR}/page)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${page}/files.def)
file(STRINGS ${page}/files.def page_files REGEX "^PAGE_FILE")
list(TRANSFORM page_files REPLACE "^[^\"]*\"([^\"]*)\".*$" "\\1")
list(TRANSFORM page_files PREPEND ${page}/ OUTPUT_VARIABLE page_sources)
find_program(GZIP gzip REQUIRED)
file(MAKE_DIRECTORY ${page_made})
add_custom_command(
  OUTPUT ${page_made}/version ${page_made}/index.html
  COMMAND ${CMAKE_COMMAND} -D FROM=${page} -D TO=${page_made} -D GZIP=${GZIP} -D "FILES=${page_files}"
          -P ${page}/embed.cmake
  DEPENDS ${page_sources} ${page}/index.html ${page}/embed.cmake ${page}/page.cmake
  VERBATIM)
target_sources(muster_web_embedded PRIVATE page.c ${page_made}/version)
set_source_files_properties(page.c PROPERTIES OBJECT_DEPENDS "${page_made}/version;${page}/files.def"
                                              COMPILE_OPTIONS "-Wa,-I${page_made}")
