# What all programs share.
foreach(folder base model wire json conn settings)
  add_subdirectory(${folder})
endforeach()
