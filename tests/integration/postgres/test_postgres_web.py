"""The web page says that the database is away, and does not blame the broker."""
from lib.main import main
from lib.page import PageCase
from lib.postgres_case import PairCase


class Page(PageCase, PairCase):
    def test_database_away(self):
        self.run_browser_script("database.js", steps={"stop the database": self.postgres.stop,
                                                      "start the database": self.postgres.start})


if __name__ == "__main__":
    main(browser=True)
