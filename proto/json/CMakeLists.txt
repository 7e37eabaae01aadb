# Values as JSON.
target_sources(muster_proto PRIVATE json.c json_mend.c json_print.c json_text.c)
