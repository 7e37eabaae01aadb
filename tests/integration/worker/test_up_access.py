"""Who may use the HTTP API of `muster up` and `muster dev`, and what they say about it."""
import urllib.error

from lib.main import main
from lib.up import ANY_PORT, UpCase

PROXY = {"X-Forwarded-Host": "shop.example"}


class Access(UpCase):
    def test_up_refuses_a_proxy_and_names_the_key_in_its_file(self):
        up = self.start("up", "--data=data", *ANY_PORT)
        with self.assertRaises(urllib.error.HTTPError) as refused:
            self.call_api("jobs", **PROXY)
        with refused.exception as answer:
            self.assertEqual(answer.code, 421)
            self.assertIn(b"set `tokens: FILE` under `web`", answer.read())
        self.wait_printed(up, "through a proxy requires a token")

    def test_dev_accepts_a_proxy(self):
        self.start("dev", *ANY_PORT)
        self.assertEqual(self.call_api("queues", **PROXY), [])


if __name__ == "__main__":
    main()
