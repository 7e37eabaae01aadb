#!/bin/sh
# Prints muster's version, which only CMakeLists.txt has.
sed -n 's/^project(muster VERSION \([0-9.]*\) .*/\1/p' "$(dirname "$0")/../../CMakeLists.txt"
