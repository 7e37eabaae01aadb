"""Handles SIGTERM in a process of handlers."""
import os
import signal
from collections.abc import Callable
from functools import partial


def install_sigterm_handler(handler: Callable[[], None]) -> None:
    """Installs the handler in this process only.

    SIGTERM still ends a forked child, even right after the fork.
    """
    try:
        earlier = signal.signal(signal.SIGTERM, lambda *_: handler())
    except ValueError:  # this is not the main thread
        return
    block = partial(signal.pthread_sigmask, signal.SIG_BLOCK, {signal.SIGTERM})
    unblock = partial(signal.pthread_sigmask, signal.SIG_UNBLOCK, {signal.SIGTERM})
    os.register_at_fork(
        after_in_child=partial(signal.signal, signal.SIGTERM, earlier or signal.SIG_DFL))
    os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=unblock)
