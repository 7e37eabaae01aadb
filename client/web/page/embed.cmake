# cmake -D FROM=client/web/page -D TO=FOLDER -D GZIP=gzip -D "FILES=a.js;b.css" -P embed.cmake
#
# Makes of the page's files what page.c takes into the program: each one plain and gzipped,
# index.html with the addresses of the others. One hash of all of them (the file "version") is a
# folder of their addresses: so they may import each other by their names, and be kept by browsers
# for ever.
cmake_minimum_required(VERSION 3.25)

set(all "")
foreach(name IN LISTS FILES)
  file(SHA256 ${FROM}/${name} hash)
  string(APPEND all "${name} ${hash}\n")
  string(MAKE_C_IDENTIFIER ${name} symbol)
  file(COPY_FILE ${FROM}/${name} ${TO}/${symbol}.plain)
  execute_process(COMMAND ${GZIP} -9nc ${FROM}/${name} OUTPUT_FILE ${TO}/${symbol}.gz
                  COMMAND_ERROR_IS_FATAL ANY)
endforeach()
string(SHA256 version "${all}")
string(SUBSTRING ${version} 0 12 version)

# What main.js imports, and what that imports: a browser that knows of them asks for all at once.
# What import() names comes later.
set(first main.js)
set(left ${first})
set(preload "")
while(left)
  list(POP_FRONT left name)
  string(APPEND preload "<link rel=\"modulepreload\" href=\"page/${version}/${name}\">\n")
  cmake_path(GET name PARENT_PATH folder)
  file(READ ${FROM}/${name} text)
  string(REGEX MATCHALL "from ?\"[.]/[^\"]+" others "${text}")
  foreach(other IN LISTS others)
    string(REGEX REPLACE "^.*\"[.]/" "" other "${other}")
    cmake_path(APPEND folder ${other} OUTPUT_VARIABLE other)
    if(NOT other IN_LIST FILES)
      message(FATAL_ERROR "${name} imports ${other}, which files.def does not have")
    elseif(NOT other IN_LIST first)
      list(APPEND first ${other})
      list(APPEND left ${other})
    endif()
  endforeach()
endwhile()

file(READ ${FROM}/index.html index)
string(REPLACE "@PRELOAD@\n" "${preload}" index "${index}")
string(REPLACE "@VERSION@" "${version}" index "${index}")
file(WRITE ${TO}/index.html "${index}")
file(WRITE ${TO}/version "${version}")
