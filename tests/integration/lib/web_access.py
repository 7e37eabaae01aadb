"""Helpers for tests of access to muster web: a token for each role, the rights of each role from
rights.def, and signed watch tokens."""
import base64
import hashlib
import re
import time

from lib.web import SOURCE, WebCase

ROLES = ("read", "submit", "operate")
RIGHT = re.compile(r'^RIGHT\((\w+), ([01, ]+)\)$', re.M)


def read_roles_by_right():
    """Returns {right: the roles that have it}, read from rights.def."""
    who = ("anyone", "watch", *ROLES)
    text = (SOURCE / "auth/rights.def").read_text(encoding="utf-8")
    return {symbol: {name for name, has in zip(who, columns.split(", ")) if has == "1"}
            for symbol, columns in RIGHT.findall(text)}


def sign_watch_token(token, job, until=None):
    """Returns a watch token, signed as signed_token.c does it. Anyone who knows a token's hash can
    do this. `job` is a job's ID, or the name of a batch."""
    digest = hashlib.sha256(token.encode()).digest()
    made = hashlib.blake2b(b"muster web signs with this\0", key=digest, digest_size=36).digest()
    if isinstance(job, str):
        keyed = hashlib.blake2b(job.encode(), key=made[:32], digest_size=16).digest()
        job = int.from_bytes(keyed[:8], "little") | 1
    until = until or int(time.time()) + 60
    said = made[32:] + until.to_bytes(4, "little") + job.to_bytes(8, "little")
    seal = hashlib.blake2b(b"w" + said, key=made[:32], digest_size=32).digest()
    return base64.urlsafe_b64encode(said + seal).decode()


class TokenCase(WebCase):
    """muster web with a token for each role, named after the role."""

    def start_web(self, *flags, **more):
        self.file = self.cluster.folder / "tokens"
        if not self.file.exists():
            self.tokens = {}
            for role in ROLES:
                self.make_token(role, "--role", role)
        super().start_web(f"--tokens={self.file}", *flags, **more)

    def make_token(self, name, *flags):
        made = self.muster("web", "token", name, *flags, "--tokens", self.file)
        self.tokens[name] = made.out.strip()

    def auth_header(self, name):
        """Returns the headers that authorize a request with the token of this name."""
        return {"Authorization": f"Bearer {self.tokens[name]}"}
