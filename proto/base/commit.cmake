# Writes the C source that defines build_commit (commit.h), unless that file is up to date.
#
# usage: cmake -D SOURCE_DIR=FOLDER -D OUTPUT=FILE [-D MUSTER_COMMIT=HASH] -P commit.cmake
cmake_minimum_required(VERSION 3.25)

set(archived "$Format:%H$") # git archive replaces this with the hash (.gitattributes)

if(NOT "${MUSTER_COMMIT}" STREQUAL "")
  if(NOT MUSTER_COMMIT MATCHES "^([0-9a-f]+|unknown)$")
    message(FATAL_ERROR "MUSTER_COMMIT is \"${MUSTER_COMMIT}\"; "
                        "set it to the output of `git rev-parse HEAD`, or leave it empty")
  endif()
  set(commit ${MUSTER_COMMIT})
elseif(archived MATCHES "^[0-9a-f]+$")
  set(commit ${archived})
else()
  # With --git-dir, git does not search the folders above, which may be another project's.
  execute_process(COMMAND git --git-dir=${SOURCE_DIR}/.git rev-parse --verify HEAD
                  OUTPUT_VARIABLE commit RESULT_VARIABLE failed ERROR_QUIET)
  if(failed)
    set(commit unknown)
  endif()
endif()

string(SUBSTRING ${commit} 0 7 commit)
file(CONFIGURE OUTPUT ${OUTPUT} CONTENT "const char build_commit[] = \"${commit}\";\n")
