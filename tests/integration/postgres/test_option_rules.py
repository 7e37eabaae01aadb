"""Runs proto/vectors/job_options.txt against each copy of the rules for a job's options."""
import json
import re
import shutil
import subprocess
import sys
import unittest

from lib import sdk
from lib.main import main
from lib.pages import TOP
from lib.postgres_case import FromSql
from lib.web import WebCase

# These print an empty line for options that may wait for a commit, and otherwise the reason.
RUBY = """
$stdin.each_line do |line|
  Muster::OptionRules.check(Muster::Options.normalize(JSON.parse(line, symbolize_names: true)))
  puts
rescue Muster::Error => e
  puts e.message
end"""
PYTHON = """
import json, sys, muster
from muster._option_rules import find_option_fault
for line in sys.stdin:
    try:
        print(find_option_fault(muster.prepare("k", {}, **json.loads(line)).options) or "")
    except muster.InvalidError as error:
        print(error)"""
TYPESCRIPT = r"""
const { checkOptions } = require("./src/options.ts");
const { checkOptionRules } = require("./src/transport/spool/option-rules.ts");
for (const line of require("node:fs").readFileSync(0, "utf8").split("\n")) {
  const json = line.replace(/_(\w)(?=\w*":)/g, (_, letter) => letter.toUpperCase());
  try {
    checkOptionRules("k", checkOptions("k", JSON.parse(json)));
    console.log();
  } catch (error) {
    if (error.code !== "invalid") throw error;
    console.log(JSON.stringify(error.message));
  }
}"""
SQL = """
CREATE FUNCTION refusal(options json) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
  EXECUTE (SELECT format('SELECT muster.submit(''k'', %s)', string_agg(format('%I => %L', key,
             CASE key WHEN 'after' THEN translate(value, '[]', '{}') ELSE value END), ', '))
           FROM json_each_text(options));
  RETURN '';
EXCEPTION WHEN data_exception THEN
  RETURN SQLERRM;
END $$"""


def read_cases():
    """Yields (line, whether it is valid, who says the opposite, options as JSON in ASCII)."""
    for line in (TOP / "proto/vectors/job_options.txt").read_text("utf-8").splitlines():
        if line and not line.startswith("#"):
            head, text = line.split(" ", 1)
            verdict, *exceptions = head.split("-")
            text = re.sub(r"(.)\*(\d+)", lambda found: found[1] * int(found[2]), text)
            yield line, verdict == "valid", exceptions, json.dumps(json.loads(text))


CASES = list(read_cases())
OPTIONS = [options for *_, options in CASES]


def assert_verdicts(who, refusals):
    wrong = [f"{line}: {refusal or 'accepted'}"
             for (line, is_valid, exceptions, _), refusal in zip(CASES, refusals, strict=True)
             if bool(refusal) == (is_valid != (who in exceptions))]
    assert not wrong, "\n".join([f"{who} disagrees in {len(wrong)} cases:", *wrong])


class Libraries(unittest.TestCase):
    def check(self, language, *command):
        output = subprocess.check_output(command, input="\n".join(OPTIONS), encoding="utf-8",
                                         cwd=TOP / "client/sdk" / language)
        assert_verdicts(language, output.splitlines())

    @unittest.skipUnless(shutil.which("ruby"), "Ruby is not installed")
    def test_ruby(self):
        self.check("ruby", "ruby", "-Ilib", "-rmuster", "-e", RUBY)

    def test_python(self):
        self.check("python", sys.executable, "-Bc", PYTHON)

    def test_typescript(self):
        sdk.skip_without_node_tools()
        self.check("typescript", "node", "--require=tsx/cjs", "-e", TYPESCRIPT)

    def test_each_option_has_both_verdicts(self):
        table = (TOP / "proto/model/job_options.def").read_text()
        names = re.findall(r"(?m)^JOB_OPTION\((\w+)", table)
        tried = {(name, valid) for _, valid, _, text in CASES for name in json.loads(text)}
        self.assertEqual(tried, {(name, valid) for name in names for valid in (False, True)})


class Http(WebCase):
    def refusal(self, options):
        answer = self.ask("POST", "/v1/jobs", {"kind": "k", **json.loads(options)}).json()
        # Whether a batch has enough members is no rule, but depends on other jobs.
        return "id" not in answer and answer["code"] != "too_few_members" and answer

    def test_http(self):
        assert_verdicts("http", map(self.refusal, OPTIONS))


class Sql(FromSql):
    def test_sql(self):
        self.sql(SQL)
        calls = ", ".join(f"refusal($json${options}$json$)" for options in OPTIONS)
        assert_verdicts("sql", json.loads(self.sql(f"SELECT to_json(ARRAY[{calls}])")))
        self.cluster.start_broker()
        self.wait_inbox_empty()
        self.assertEqual(
            self.sql("SELECT refused FROM muster.inbox WHERE refused !~ 'has fewer than'"), "")


if __name__ == "__main__":
    main()
