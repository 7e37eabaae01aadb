"""Passes its channel to test_hung_jobs.py, which then speaks for it, and waits to be killed."""
import os
import signal
import socket
import sys

with socket.socket(socket.AF_UNIX) as test:
    test.connect(sys.argv[1])
    os.write(3, test.recv(4096))  # the hello
    socket.send_fds(test, [str(os.getpid()).encode()], [3])
signal.pause()
