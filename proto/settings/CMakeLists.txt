# Flags and files of settings. Only for programs: libmuster does not link libyaml.
add_library(
  muster_settings STATIC
  access_file.c flags.c option_hints.c program_options.c sections.c setting_file.c setting_table.c
  variables.c)
target_link_libraries(muster_settings PUBLIC muster_proto PRIVATE PkgConfig::YAML)
add_subdirectory(yaml)
