# The HTTP server.
target_sources(
  muster_web PRIVATE
  args.c http.c linger.c listen.c peers.c problem.c query.c stream.c)
