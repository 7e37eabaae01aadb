# The library for clients, and the programs that use it.
foreach(folder lib input cron feed schedules scheduler web alerts cli)
  add_subdirectory(${folder})
endforeach()
