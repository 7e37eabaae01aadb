"""The deadline for a program's exit finds a program that hangs, but not a machine that is busy."""
import pathlib
import sys
import tempfile
import unittest

from lib.main import main
from lib.programs import Program

# For two seconds, a child takes nine tenths of the program's only CPU.
CROWDED_OUT = """
import os, time
os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
end = time.monotonic() + 2
if os.fork():
    os.nice(10)
while time.monotonic() < end:
    pass
"""


class Deadlines(unittest.TestCase):
    def start_python(self, script):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        program = Program("script", [sys.executable, "-c", script], folder)
        self.addCleanup(program.kill)
        return program

    @unittest.skipUnless(pathlib.Path("/proc/self/schedstat").exists(),
                         "this kernel does not report how long a process waits for a CPU")
    def test_waiting_for_a_cpu_does_not_count(self):
        self.assertEqual(self.start_python(CROWDED_OUT).wait(1.8), 0)

    def test_a_program_that_blocks_or_spins_misses_it(self):
        for script in "import signal; signal.pause()", "while True: pass":
            with self.subTest(script), self.assertRaisesRegex(AssertionError, "still runs after"):
                self.start_python(script).wait(0.2)


if __name__ == "__main__":
    main()
