# muster bench.
target_sources(
  muster_cli PRIVATE
  bench_children.c bench_cluster.c bench_hop.c bench_keys.c bench_load.c bench_measure.c
  bench_report.c cmd_bench.c)
