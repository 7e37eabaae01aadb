# shellcheck shell=sh disable=SC2154
print_defines YAML_VERSION_MAJOR=0 YAML_VERSION_MINOR=2 YAML_VERSION_PATCH=5 \
    'YAML_VERSION_STRING="0.2.5"' >config.h
$CC -w -c -DHAVE_CONFIG_H -I. -I"$source/include" "$source"/src/*.c
install_static_library yaml
cp "$source/include/yaml.h" "$prefix/include"
write_pc yaml-0.1 -lyaml
