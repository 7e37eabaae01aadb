# What calls the system.
target_sources(muster_base PRIVATE ca_file.c file.c handle.c log_line.c notify.c signals.c)
