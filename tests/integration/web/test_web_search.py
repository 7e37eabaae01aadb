"""Tests what a search on the page means, and which pages its list is made of."""
from lib.main import main
from lib.page import PageCase


class Search(PageCase):
    kinds = {"good": "true",
             "sync": "echo 'failed to sync until:noon for \"Ödön\": token expired' >&2; exit 65"}

    def submit_scheduled_jobs(self) -> None:
        self.muster("submit", "--file=-", stdin='{"kind": "none", "delay": "1h"}\n' * 150)

    def test_words(self) -> None:
        self.wait_state(self.submit("sync", '{"userId": 17}'), "parked")
        self.run_browser_script("search.js", "words")

    def test_numbers(self) -> None:
        for customer in 471, 4711:
            self.submit("none", f'{{"customer": {customer}}}')
        self.run_browser_script("search.js", "numbers")

    def test_the_name_of_a_mail(self) -> None:
        self.submit("Mail", '{"arguments": ["OrderMailer", "receipt", "deliver_now"]}')
        self.run_browser_script("search.js", "mail")

    def test_since_with_ended(self) -> None:
        """The older jobs end last, and fill more than a page."""
        self.submit_scheduled_jobs()
        job = self.wait_state(self.submit("good"), "completed")
        self.muster("cancel", "--all")
        self.run_browser_script("search.js", "sinceWithEnded", job["created_at"])

    def test_distant_times(self) -> None:
        self.wait_state(self.submit("good"), "completed")
        self.run_browser_script("search.js", "distantTimes")

    def test_restart_after_an_order(self) -> None:
        self.submit_scheduled_jobs()
        self.run_browser_script("search.js", "restartAfterOrder")

    def test_restart_with_newer_jobs(self) -> None:
        self.submit_scheduled_jobs()
        self.run_browser_script("search.js", "restartWithNewer",
                                steps={"submit more": self.submit_scheduled_jobs})


if __name__ == "__main__":
    main(browser=True)
