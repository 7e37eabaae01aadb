# The HTTP server.
target_sources(
  muster_web PRIVATE
  connections.c http.c large_bodies.c linger.c params.c problem.c query.c stream.c)
