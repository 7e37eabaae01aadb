# YAML, as people write it.
target_sources(
  muster_settings PRIVATE
  yaml_anchor.c yaml_fault.c yaml_file.c yaml_keys.c yaml_tree.c yaml_value.c yaml_warnings.c)
