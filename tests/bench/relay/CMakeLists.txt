# The network of ./run bench --cloud.
muster_bench_program(delay_relay delay_relay.c ../tally.c)
