"""Tests of `muster import --encoding`. The result depends on the C library, so the release's gate
runs them with the static programs too."""
import json
import pathlib
import subprocess
import unittest

SAMPLES = {
    "GB18030": "王伟ß\\\ud7a3\ue76c\uf900\ufe0f\ufffd\U00010000\U0001f600\U00020bb7\U0010fffd",
    "EUC-JP": "日本\\＼ｱ", "ISO-2022-JP": "日本\\＼語", "GBK": "王伟", "BIG5": "許功蓋",
    "CP949": "똠방각하", "WINDOWS-1252": "€ä",
}


class Encodings(unittest.TestCase):
    folder: pathlib.Path
    program: pathlib.Path

    def read_rows(self, data: bytes, *flags: str) -> list[str]:
        (self.folder / "rows.csv").write_bytes(data)
        done = subprocess.run([str(self.program), "import", "rows.csv", "--kind=k", "--dry-run",
                               "--each", "--columns=text", "--max-rejected=1", *flags],
                              cwd=self.folder, stdout=subprocess.PIPE, timeout=60, check=False)
        return [json.loads(line)["args"]["text"] for line in done.stdout.splitlines()]

    def test_characters_are_read_right(self) -> None:
        for name, text in SAMPLES.items():
            with self.subTest(name):
                self.assertEqual(self.read_rows(text.encode(name), f"--encoding={name}"), [text])

    def test_the_byte_order_mark_of_gb18030(self) -> None:
        self.assertEqual(self.read_rows("\ufeff王".encode("GB18030")), ["王"])

    def test_a_name_without_byte_order_is_little_endian_or_refused(self) -> None:
        self.assertIn(self.read_rows("中".encode("UTF-16LE"), "--encoding=utf_16"), (["中"], []))

    def test_invalid_bytes_cost_only_their_row(self) -> None:
        for name, codec, invalid in [("GB18030", "GB18030", b"\x85\x30\x81\x30"),
                                     ("GB18030", "GB18030", b"\x81\x30\xff\x30"),
                                     ("GB18030", "GB18030", b"\xfe\x39\xfe\x39"),
                                     ("UCS-2", "UTF-16LE", b"\0\xdc"),
                                     ("UTF32", "UTF-32LE", b"\0\xdc\0\0")]:
            with self.subTest(invalid):
                data = "a\n".encode(codec) + invalid + "\nb\n".encode(codec)
                self.assertEqual(self.read_rows(data, f"--encoding={name}"), ["a", "b"])
