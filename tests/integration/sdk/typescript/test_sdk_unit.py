"""The unit tests of the TypeScript library."""
import unittest

from lib import sdk
from lib.main import main


class Unit(unittest.TestCase):
    def test_library(self):
        sdk.skip_without_node_tools()
        self.assertRegex(sdk.run_for_stdout("npm", "test", cwd=sdk.LIBRARY), r"(?m)^. pass [1-9]")


if __name__ == "__main__":
    main()
