# The client's side of libmuster.
add_library(
  muster_client STATIC
  brokers_status.c calls.c client.c client_core.c client_io.c ends.c job_option.c limits.c log_part.c
  merge.c new_job.c outbox.c timeouts/unanswered.c question.c placement/rendezvous_hash.c reply.c
  reply_fields.c requests.c route.c submitting.c told.c placement/sequence.c withdraw.c)
target_link_libraries(muster_client PUBLIC muster_proto muster_conn PRIVATE Threads::Threads)
target_include_directories(muster_client PUBLIC ${PROJECT_SOURCE_DIR}/client/include)
