# What core and store share.
add_library(muster_model STATIC batch.c failures.c)
target_link_libraries(muster_model PUBLIC muster_base)
