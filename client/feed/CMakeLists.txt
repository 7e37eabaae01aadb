# Following a broker's feed.
add_library(muster_feed STATIC feed_subscriber.c monitor_core.c topics.c)
target_link_libraries(muster_feed PUBLIC muster_proto muster_conn)
