"""A job that expires in the inbox ends as it would in the broker, and never runs."""
from lib.late_jobs import AGE_S, Json, check_late_jobs, late_jobs
from lib.main import main
from lib.postgres_case import FromSql
from lib.programs import wait_for


def submit_statement(args: str, options: Json) -> str:
    named = [f"{name} => ARRAY{value}" if isinstance(value, list) else f"{name} => '{value}'"
             for name, value in options.items()]
    return f"""SELECT muster.submit('echo', '"{args}"', {", ".join(named)});"""


class Expiry(FromSql):
    def test_with_other_options_and_an_idle_worker(self) -> None:
        self.start_broker_and_intake()
        jobs = late_jobs("default")
        submits = "".join(submit_statement(args, options) for args, options in jobs.items())
        backdate = f"UPDATE muster.inbox SET since = since - interval '{AGE_S} s'"
        check_late_jobs(self, "default", jobs,
                        lambda: self.sql(f"BEGIN; {submits} {backdate}; COMMIT"))

    def test_a_row_that_cannot_start_in_time_is_not_refused(self) -> None:
        self.start_broker_and_intake()
        self.muster("defaults", "set", "--queue=default", "--expires-in=1h")
        self.sql(submit_statement("late", {"delay": "9h"}))
        wait_for(lambda: self.json("list"), "the row has become a job")


if __name__ == "__main__":
    main()
