"""Tests the flags of musterd, muster-worker, muster-web and muster-alerts. No call starts a server:
each ends with an error, the help or the version."""
import subprocess
import unittest

from lib import sdk
from lib.main import main
from lib.programs import bin_folder

VERSION = sdk.run_for_stdout("sh", sdk.PACKAGE / "version.sh").strip()
# The released flags, whose abbreviations no new flag may make ambiguous. What follows | may be left
# out, a letter before the comma is the short form, and = means that the flag needs a value.
RELEASED = {
    "musterd": """
        con|fig= ch|eck-config= veri|fy comp|act sa|lvage resto|re= mi|grate pr|obe vers|ion
        hel|p fr|ontend= b|ackend= fe|ed= da|ta= st|ore= sq|l-views= key= keys= key-|rate=
        hea|rtbeat= le|ase= resta|rt-grace= max-p|ayload= retain-a|ge= retain-j|obs=
        retain-b|ytes= retain-ar|gs= parked-a|ge= parked-b|ytes= di|sk-reserve= max-m|emory=
        com|mit-limit= s|hard= log-f|ormat= log-l|evel= i|nsecure""",
    "muster-worker": """
        app= app-|listen= b,b|roker= c,c|onfig= d|rain-timeout= e,e|xec= k|ey= m|ax-memory=
        n|ame= p|rocesses= queue-|slots= q,q|ueue= serve= server|-key= sto|p-timeout= str|ict
        s,sl|ots= w|ith-default-queue h|elp u|sage v|ersion""",
    "muster-web": """
        ba|se-path= b,br|oker= c,c|onfig= d|ata= e|vents-memory= hi|de= i|dle-timeout= k|ey=
        l,l|isten= max-b|ody= max-c|onnections= p|ublic-url= s|erver-key= ti|meout= to|kens=
        w|atch-time= he|lp u|sage v|ersion""",
    "muster-alerts": """
        b,b|roker= d|ata= k|ey= m|etrics-file= p|age= s|erver-key= t|imeout= h|elp u|sage
        v|ersion""",
}

# Cases for all programs: the arguments, the exit status, and a part of the output.
OF_ALL = (
    ("--help", 0, "print this help"), ("--hel", 0, "print this help"), ("-h", 0, "print this help"),
    ("-?", 0, "print this help"), ("--usage", 0, "[--key=FILE]"), ("--u", 0, "[--key=FILE]"),
    ("-Vh", 0, "{} " + VERSION), ("--vers", 0, "{} " + VERSION),
    ("--version -x", 0, "{} " + VERSION),
    ("a b c --help", 0, "print this help"), ("- --key=k --version", 0, "{} " + VERSION),
    ("--key - --version", 0, "{} " + VERSION), ("--key -h -V", 0, "{} " + VERSION),
    ("a --key", 2, "{}: --key needs a value"), ("--help=1", 2, "{}: --help takes no value"),
    ("--zzzz=secret --help", 2, "{0}: unknown option --zzzz; see {0} --help\n"),
    ("--kye", 2, "{}: unknown option --kye; did you mean --key?\n"),
    ("--=x", 2, "{}: unknown option --;"), ("-xh", 2, "{}: unknown option -x;"),
    ("-:", 2, "{}: unknown option -:;"), ("-é", 2, "{}: unknown option"),
    ("-- --help --help", 2, '{}: unexpected argument "--help"'),
    ("pg://me:secret pg://me:secret", 2, '{}: unexpected argument "pg..."'),
)
OF_ONE = (
    ("musterd", "--ver", 2, "--ver is ambiguous; use the full name, such as --verify or --vers"),
    ("musterd", "--ke k", 2, "--ke is ambiguous"),
    ("musterd", "--max 1GiB", 2, "--max is ambiguous"),
    ("musterd", "--salvage=false", 2, "--salvage takes no value"),
    ("musterd", "--insecure=perhaps", 2, "--insecure: insecure must be true or false"),
    ("musterd", "--insecure false", 2, 'unexpected argument "false"'),
    ("musterd", "--data --lease=1s", 2, "--data needs a value"),
    ("musterd", "--data=--d --version", 0, f"musterd {VERSION}"),
    ("musterd", "--datadir d", 2, "did you mean --data?"),
    ("muster-worker", "--serv a=b", 2, "--serv is ambiguous"),
    ("muster-worker", "--st --qu a --que b --queu c -V", 0, f"muster-worker {VERSION}"),
    ("muster-worker", "--ma 1GiB --max 1GiB --max- 1GiB -V", 0, f"muster-worker {VERSION}"),
    ("muster-worker", "-s0", 2, "--slots: slots must be at least 1"),
    ("muster-worker", "-s 0 --help", 2, "--slots: slots must be at least 1"),
    ("muster-worker", "--strict word", 2, 'unexpected argument "word"'),
    ("muster-worker", "--app --version --slots=0", 2, "--slots: "),
    ("muster-web", "--max 1", 2, "--max is ambiguous"),
    ("muster-web", "--hide=", 2, "the list of keys must not be empty"),
    ("muster-alerts", "check --timeout 1s missing.yaml", 2, "missing.yaml"),
    ("muster-alerts", "check -- -missing.yaml", 2, "-missing.yaml"),
    ("muster-alerts", "check missing.yaml --timeout=1ms", 2, "--timeout: "),
    ("muster-alerts", "--config c", 2, "unknown option --config"),
)


class Flags(unittest.TestCase):
    def setUp(self) -> None:
        self.programs = [name for name in RELEASED if (bin_folder() / name).exists()]

    def run_and_expect(self, program: str, words: str, status: int, text: str) -> str:
        done = subprocess.run([bin_folder() / program, *words.split()], capture_output=True,
                              text=True, timeout=60, check=False)
        with self.subTest(f"{program} {words}"):
            self.assertEqual(done.returncode, status, done.stderr)
            self.assertIn(text, done.stderr if status else done.stdout)
            self.assertEqual(done.stdout if status else done.stderr, "")
            self.assertNotIn("secret", done.stderr)
        return done.stdout

    def check_flag_recognized(self, program: str, flag: str) -> None:
        """Misuses each form of the flag on purpose, because the error names the flag that the
        program has recognized."""
        letter, _, rest = flag.rstrip("=").rpartition(",")
        name, short = rest.replace("|", ""), rest.partition("|")[0]
        if flag.endswith("="):
            self.run_and_expect(program, f"--{short}", 2, f"--{name} needs a value")
        else:
            self.run_and_expect(program, f"--{short}=perhaps", 2, f"{program}: --{name}")
        if letter:
            self.run_and_expect(program, f"-{letter}", 2, f"--{name} needs a value")

    def test_released_flags(self) -> None:
        for program in self.programs:
            for flag in RELEASED[program].split():
                self.check_flag_recognized(program, flag)

    def test_forms(self) -> None:
        for program in self.programs:
            for words, status, text in OF_ALL:
                self.run_and_expect(program, words, status, text.format(program))
        for program, words, status, text in OF_ONE:
            if program in self.programs:
                self.run_and_expect(program, words, status, text)

    def test_help_fits_80_columns(self) -> None:
        for program in self.programs:
            for flag in ("--help", "--usage"):
                text = self.run_and_expect(program, flag, 0, f"Usage: {program} [options]")
                self.assertEqual([line for line in text.splitlines() if len(line) >= 80], [])


if __name__ == "__main__":
    main()
