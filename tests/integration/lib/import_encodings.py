"""Tests of `muster import --encoding`. The result depends on the C library, so the release's gate
runs them with the static programs too."""
import json
import pathlib
import subprocess
import unittest

SAMPLES = {
    "WINDOWS-1250": "Łódź Dvořák", "WINDOWS-1251": "Иван Ґ", "WINDOWS-1252": "€ä",
    "WINDOWS-1253": "Αθήνα", "WINDOWS-1254": "Iğdır", "WINDOWS-1255": "חיפה",
    "WINDOWS-1256": "عمان", "WINDOWS-1257": "Šiaulių", "WINDOWS-1258": "Đông", "GBK": "王伟",
    "BIG5": "許功蓋", "CP949": "똠방각하", "UTF-16LE": "中😀", "UTF-16BE": "中😀",
}
# musl has no converter for these, or one that garbles these samples.
NOT_IN_STATIC_BUILD = {
    "CP932": "髙橋～", "Shift_JIS": "＼", "sjis": "＼", "EUC-JP": "\\＼ｱ", "eucjp": "＼",
    "ISO-2022-JP": "日本\\＼語", "GB18030": "王\uf900\U0001f600\U00020bb7", "CP852": "Łódź",
    "MACINTOSH": "Jörg", "CP874": "ไทย",
}


class Encodings(unittest.TestCase):
    folder: pathlib.Path
    program: pathlib.Path
    is_static = False

    def run_import(self, data: bytes, *flags: str) -> subprocess.CompletedProcess[str]:
        (self.folder / "rows.csv").write_bytes(data)
        return subprocess.run([str(self.program), "import", "rows.csv", "--kind=k", "--dry-run",
                               "--each", "--columns=text", *flags], cwd=self.folder,
                              capture_output=True, encoding="utf-8", timeout=60, check=False)

    def read_rows(self, data: bytes, *flags: str) -> list[str]:
        lines = self.run_import(data, "--max-rejected=1", *flags).stdout.splitlines()
        return [json.loads(line)["args"]["text"] for line in lines]

    def assert_read_unless_static(self, text: str, data: bytes, *flags: str) -> None:
        if not self.is_static:
            self.assertEqual(self.read_rows(data, *flags), [text])
            return
        done = self.run_import(data, *flags)
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        self.assertRegex(done.stderr, r"cannot read it; .* iconv -f \S+ -t UTF-8")

    def test_characters_are_read_right(self) -> None:
        for name, text in SAMPLES.items():
            with self.subTest(name):
                self.assertEqual(self.read_rows(text.encode(name), f"--encoding={name}"), [text])

    def test_the_static_build_refuses_what_it_would_garble(self) -> None:
        for name, text in NOT_IN_STATIC_BUILD.items():
            with self.subTest(name):
                self.assert_read_unless_static(text, text.encode(name), f"--encoding={name}")

    def test_the_byte_order_mark_of_gb18030(self) -> None:
        self.assert_read_unless_static("王😀", "\ufeff王😀".encode("GB18030"))

    def test_the_line_is_named_and_no_encoding_is_guessed(self) -> None:
        for name, text in SAMPLES.items():
            if name.startswith("UTF"):
                continue
            with self.subTest(name):
                done = self.run_import(f"Ada\n{text}\n".encode(name))
                self.assertEqual((done.returncode, done.stdout), (1, ""))
                self.assertRegex(done.stderr, "line 2: not valid UTF-8.*as UTF-8.*--encoding")
                self.assertNotRegex(done.stderr, r"WINDOWS-|CP\d|GB\d|--max-rejected")

    def test_a_name_without_byte_order_is_little_endian(self) -> None:
        self.assertEqual(self.read_rows("中".encode("UTF-16LE"), "--encoding=utf_16"), ["中"])

    def test_invalid_bytes_cost_only_their_row(self) -> None:
        for name, codec, invalid in [("WINDOWS-1252", "CP1252", b"\x81"), ("GBK", "GBK", b"\x81"),
                                     ("BIG5", "BIG5", b"\xa4"), ("CP949", "CP949", b"\xb0"),
                                     ("UCS-2", "UTF-16LE", b"\0\xdc"),
                                     ("UTF-16BE", "UTF-16BE", b"\xd8\0"),
                                     ("UTF32", "UTF-32LE", b"\0\xdc\0\0")]:
            with self.subTest(name):
                data = "a\n".encode(codec) + invalid + "\nb\n".encode(codec)
                self.assertEqual(self.read_rows(data, f"--encoding={name}"), ["a", "b"])
