# Values as JSON.
target_sources(muster_proto PRIVATE json.c json_big_int.c json_direct.c json_load.c json_repair.c
                                    json_scan.c json_text.c)
