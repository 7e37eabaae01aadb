# The client of ./run bench --flow.
muster_bench_program(flow_load flow_load.c)
target_link_libraries(flow_load PRIVATE muster_cli)
