"""Rails and Django with a spool, while muster is down. test_nextjs.py has the same for Next.js."""
import unittest

from lib.main import main
from lib.web_servers import check_outages_go_unnoticed, gunicorn, puma


class Outages(unittest.TestCase):
    def test_rails_does_not_notice(self):
        check_outages_go_unnoticed(self, puma)

    def test_django_does_not_notice(self):
        check_outages_go_unnoticed(self, gunicorn)


if __name__ == "__main__":
    main()
