# The HTTP server.
target_sources(
  muster_web PRIVATE
  connections.c http.c linger.c params.c problem.c query.c stream.c)
