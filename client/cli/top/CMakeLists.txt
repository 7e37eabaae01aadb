# muster top and muster kinds.
target_sources(muster_cli PRIVATE cmd_kinds.c cmd_top.c frame.c notable_events.c sections.c)
