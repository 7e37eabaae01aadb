"""Three network namespaces in a row: the caller's, for the broker; a router's; and the workers'.

The router limits the rate. A queue on the sending host or on a bridge would slow the sender's
socket down directly, which a distant bottleneck cannot do."""
import json

from lib.network import run

BROKER_ADDRESS = "10.0.1.2"
PACKET_BYTES = 1514
BURST_SECONDS = 0.005
QUEUE_SECONDS = 0.1
QUEUE_MIN_PACKETS = 64
ON_ROUTER = ("nsenter", "--net=/run/netns/router", "--")
ON_WORKERS = ("nsenter", "--net=/run/netns/workers", "--")


def create(congestion_control: str) -> None:
    """The caller must have mount and network namespaces of its own."""
    run("mount", "-t", "tmpfs", "muster-bench", "/run")  # for the names of `ip netns`
    run("ip", "netns", "add", "router")
    run("ip", "netns", "add", "workers")
    run(*ON_ROUTER, "sysctl", "net.ipv4.ip_forward=1")
    attach_host((), 1, congestion_control)
    attach_host(ON_WORKERS, 2, congestion_control)


def attach_host(on_host: tuple[str, ...], port: int, congestion_control: str) -> None:
    # With gso_max_segs, the router sees single packets, as it would on a wire.
    run(*on_host, "ip", "-batch", "-", text=f"""
        link add eth0 gso_max_segs 1 type veth peer name port{port} netns router
        address add 10.0.{port}.2/24 dev eth0
        link set lo up
        link set eth0 up
        route add default via 10.0.{port}.1 congctl {congestion_control}
    """)
    run(*ON_ROUTER, "ip", "address", "add", f"10.0.{port}.1/24", "dev", f"port{port}")
    run(*ON_ROUTER, "ip", "link", "set", f"port{port}", "up")


def bytes_per_second(mbit: int) -> int:
    return mbit * 1_000_000 // 8


def set_rate(mbit: int) -> None:
    """Limits each direction to this rate. Packets that are already queued stay in the queue."""
    burst = max(bytes_per_second(mbit) * BURST_SECONDS, 2 * PACKET_BYTES)
    limit = max(bytes_per_second(mbit) * QUEUE_SECONDS, QUEUE_MIN_PACKETS * PACKET_BYTES)
    for port in ("port1", "port2"):
        run(*ON_ROUTER, "tc", "qdisc", "replace", "dev", port, "root", "handle", "1:", "tbf",
            "rate", f"{mbit}mbit", "burst", f"{burst:.0f}", "limit", f"{limit:.0f}")


def count_connections() -> int:
    """Returns how many connections the workers have tried to open."""
    counters = run(*ON_WORKERS, "nstat", "--json", "--ignore", "--noupdate", "TcpActiveOpens")
    return json.loads(counters)["kernel"]["TcpActiveOpens"]
