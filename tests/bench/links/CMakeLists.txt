# The worker of ./run bench --links. It uses the shared library, so that --programs can replace it.
muster_bench_program(link_worker link_worker.c)
target_link_libraries(link_worker PRIVATE muster)
