"""A library. The test installs it in a folder named site-packages."""


def connect(depth=30):
    if depth == 0:
        raise ConnectionRefusedError("the gateway is down")
    connect(depth - 1)
