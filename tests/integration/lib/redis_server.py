"""A Redis server for the tests that compare muster with it, or that move jobs to and from it."""
import pathlib

from lib.cluster import Cluster
from lib.programs import Program


def start_redis_server(cluster: Cluster, socket: pathlib.Path, *options: str) -> Program:
    """Starts Redis in the socket's folder, and waits until it accepts commands. The socket's file
    is no sign of that, because Redis creates it before it listens."""
    command = ["redis-server", "--port", "0", "--unixsocket", str(socket), *options]
    server = cluster.start(f"redis{cluster.started}", command, cwd=socket.parent)
    server.wait_ready("(?i)ready to accept")
    return server
