"""An existing command runs over a list of files: --lines, --null, $MUSTER_ARG and --raw."""
import base64
import gzip
import os
import re
import signal
import subprocess

from lib.cluster import Case
from lib.main import main
from lib.programs import bin_folder, wait_for
from lib.terminal import run_in_terminal

ODD_NAMES = [b"two words", b"it's \"quoted\"", b"$(touch injected)", b"`touch injected`", b"-rf",
             b"new\nline", b"caf\xe9", "café".encode(), b" padded ", b"back\\slash", b"*",
             b"\xef\xbb\xbfmarked", b"return\r", b"42"]


class FileLists(Case):
    def shell(self, script, status=0):
        """Returns the output and the errors of a script."""
        done = subprocess.run(
            ["bash", "-c", script], cwd=self.cluster.folder, capture_output=True, text=True,
            timeout=60, env={**os.environ, "PATH": f"{bin_folder()}:{os.environ['PATH']}",
                             "MUSTER_BROKER": self.cluster.endpoints["frontend"]})
        self.assertEqual(done.returncode, status, done)
        return done.stdout + done.stderr

    def submit_list(self, content, *flags, status=0):
        (self.cluster.folder / "list").write_bytes(content)
        return self.muster("submit", "work", "--file", "list", *flags, status=status)

    def args(self, queue="default"):
        return [job["args"] for job in self.json("list", "--queue", queue)]

    def test_every_file_is_processed_once_by_three_workers(self):
        logs = self.cluster.folder / "logs"
        logs.mkdir()
        names = ODD_NAMES + [b"%d.log" % number for number in range(40)]
        for name in names:
            (logs / os.fsdecode(name)).write_bytes(name)
        (logs / "broken").symlink_to("../late")
        # No job ends until each worker has one.
        command = ('printf "%s\\0" "$MUSTER_ARG" >> "ran-$WORKER"; '
                   'until [ -e ran-a -a -e ran-b -a -e ran-c ]; do sleep 0.01; done; '
                   'cd logs && gzip -kf -- "$MUSTER_ARG"')
        for worker in "abc":
            self.cluster.start_worker(name=worker, slots=1, kinds={"compress": command})

        self.assertIn(f"{len(names)} completed, 1 parked", self.shell(
            r"find logs ! -type d ! -name '*.gz' -printf '%P\0' | "
            "muster submit compress --file - --null --batch logs --max-attempts 1 --wait", 1))
        ran = b"".join(path.read_bytes() for path in self.cluster.folder.glob("ran-*"))
        self.assertCountEqual(ran.split(b"\0")[:-1], [*names, b"broken"])
        for name in names:
            packed = logs / os.fsdecode(name + b".gz")
            self.assertEqual(gzip.decompress(packed.read_bytes()), name)
        self.assertEqual(list(self.cluster.folder.rglob("injected")), [])

        self.assertRegex(self.shell("muster parked list"), r"  broken  exit_1: gzip: broken: ")
        self.shell("touch late && muster retry --all --batch logs && muster wait --batch logs")
        self.assertTrue((logs / "broken.gz").exists())

    def test_lines_strips_the_bom_and_crlf_and_skips_empty_lines(self):
        self.submit_list(b'\xef\xbb\xbfa\r\n\r\n\n b \n \n{"kind": 1}\n7\nc\rd\n\xe9\nlast',
                         "--lines")
        self.assertEqual(self.args(), ["a", " b ", " ", '{"kind": 1}', "7", "c\rd", "6Q==", "last"])

    def test_null_changes_no_byte(self):
        """Leading bytes that look like a BOM, UTF-16 or gzip are kept too."""
        for queue, content, expected in (
                ("mark", b"\xef\xbb\xbfa\r\n\0\0last", ["\ufeffa\r\n", "", "last"]),
                ("short", b"a\0b\0", ["a", "b"]),
                ("gzip", b"\x1f\x8b\0", [base64.b64encode(b"\x1f\x8b").decode()]),
                ("empty", b"", [])):
            self.submit_list(content, "--null", "--queue", queue)
            self.assertEqual(self.args(queue), expected)

    def test_null_warns_about_a_list_of_lines(self):
        self.assertIn("use --lines", self.submit_list(b"one\ntwo\n", "--null").err)
        self.assertEqual(self.submit_list(b"one\ntwo\n\0", "--null").err, "")

    def test_the_advice_for_a_bare_file_name_submits_the_name(self):
        (self.cluster.folder / "it's.txt").touch()
        refusal = self.muster("submit", "work", "it's.txt", status=2).err
        self.paste(re.search("run: (.*)", refusal)[1])
        self.assertEqual(self.args(), ["it's.txt"])

    def test_other_formats_are_refused_by_name(self):
        for content, flags, hint in (
                ("one\ntwo\n".encode("utf-16"), ["--lines"], "is UTF-16"),
                (b"one\0two\0", ["--lines"], "use --null"),
                (b"one\rtwo\r", ["--lines"], "carriage returns"),
                (b"one\0two\0", [], "add --null"),
                (b"one\n", [], "add --lines")):
            self.assertIn(hint, self.submit_list(content, *flags, status=1).err)
        self.assertEqual(self.args(), [])

    def test_the_advice_for_plain_text_submits_every_line(self):
        refusal = self.submit_list(b"one\ntwo\n", "--queue", "q", status=1).err
        self.paste(re.search("run: (.*)", refusal)[1])
        self.assertEqual(self.args("q"), ["one", "two"])

    def test_wrong_combinations_of_flags(self):
        for words, hint in (("submit work --lines", "--lines needs"),
                            ("submit --file - --null", "--null needs a job kind"),
                            ("submit work --file - --null --lines", "cannot be combined"),
                            ("submit work --file - --lines --ordered", "--group"),
                            ("submit work --raw", "--raw needs --wait"),
                            ("submit work --file - --wait --raw", "batch results"),
                            ("batch results b --raw --json", "cannot be combined")):
            self.assertIn(hint, self.muster(*words.split(), status=2).err)

    def test_an_interrupted_submit_can_be_resumed(self):
        for flag, content, expected in (("lines", b"first\r\n\nsecond\nthird\n", "first"),
                                        ("null", b"fi\nr\nst\0second\0third\0", "fi\nr\nst")):
            (self.cluster.folder / "list").write_bytes(content)
            run = self.cluster.start_muster(flag, "submit", "work", "--file", "-", f"--{flag}",
                                            "--queue", flag, stdin=subprocess.PIPE)
            with run.process.stdin as pipe:
                pipe.write(content[:content.index(b"ond")])
                pipe.flush()
                wait_for(lambda queue=flag: self.args(queue), "the first job")
                run.signal(signal.SIGINT)
                self.assertEqual(run.wait(), -signal.SIGINT)
            self.paste("cat list" + re.search(r"run: \.\.\.(.*)", run.log())[1])
            self.assertEqual(self.args(flag), [expected, "second", "third"])

    def test_a_long_list_waits_for_the_broker_instead_of_filling_memory(self):
        run = self.cluster.start_muster("long", "submit", "work", "--file", "-", "--lines",
                                        stdin=subprocess.PIPE)
        with run.process.stdin as pipe:
            os.write(pipe.fileno(), b"first\n")
            wait_for(self.args, "the first job")
            self.cluster.broker.kill()
            pipe.write(b"a\n" * 30_000)
        wait_for(run.log, "a warning that the broker is not responding")
        run.signal(signal.SIGINT)
        run.wait()
        self.assertLess(int(re.search(r"from line (\d+) onward", run.log())[1]), 5000)

    def test_keys_by_content_tell_padded_names_apart(self):
        flags = "--lines", "--idempotency-key", "k", "--key-by", "content"
        self.submit_list(b"a\r\n", *flags)
        self.submit_list(b"a \na\n", *flags)
        self.assertEqual(self.args(), ["a", "a "])

    def test_raw_results(self):
        self.cluster.start_worker(kinds={"work": 'printf "$MUSTER_ARG"'})
        self.submit_list(b'a "b"\\tc\\nd\n%s\n[1, 2]\n\\033[2J\n', "--lines", "--batch", "b",
                         "--keep-result", "--wait")
        results = "batch", "results", "b", "--raw"
        self.assertEqual(self.muster(*results).out, 'a "b"\tc\nd\n[1,2]\n\033[2J\n')
        self.assertEqual(run_in_terminal(self.cluster, 80, *results)[1][-1], "?[2J")
        self.assertEqual(self.muster("submit", "work", '"a\\nb"', "--wait", "--raw").out, "a\nb\n")

    def test_tables_show_the_start_of_the_args(self):
        path = "folder/" * 20 + "last.txt"
        self.submit_list(f"a\nb\t\033[2J\u009b\u202e\0{path}\0".encode() + b"caf\xe9\0"
                         + b"x" * 100_000, "--null")
        self.submit("work", '{"to": "%s"}' % ("y" * 1000))
        header, *rows = self.muster("list").out.splitlines()
        self.assertEqual([row[header.index("ARGS"):].split()[0] for row in rows],
                         [r"a\nb\t\x1b[2J\xc2\x9b\xe2\x80\xae", path, r"caf\xe9", "x" * 39 + "…",
                          '{"to":"' + "y" * 32 + "…"])
        rows = run_in_terminal(self.cluster, 100, "list")[1]
        self.assertLessEqual(max(map(len, rows)), 100)
        self.assertRegex(rows[2], r" folder/\S*…\S*/last.txt$")


if __name__ == "__main__":
    main()
