# Values as JSON.
target_sources(muster_proto PRIVATE json.c json_big_int.c json_keys.c json_load.c json_mistake.c
                                    json_parse.c json_repair.c json_scan.c json_text.c)
