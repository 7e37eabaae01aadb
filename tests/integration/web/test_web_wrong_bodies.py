"""Refusing a large body of the wrong shape takes little memory and time, on every route that reads
one."""
import pathlib
import statistics

from lib.main import main
from lib.programs import NO_QUARANTINE
from lib.web import WebCase, read_routes

BODY_BYTES = 15_000_000
MAX_MEMORY = 128 << 20
MAX_TIMES_MEDIAN = 10  # Most refusals only parse the body, so their median is the measure of time.


def array_of(item):
    return f"[{f'{item},' * (BODY_BYTES // (len(item) + 1))}{item}]"


# Objects grow most as a tree, floats as msgpack, and keys in the check for duplicates.
OBJECTS, FLOATS = array_of("{}"), array_of("1e1")
KEYS = "{" + ",".join(f'"{number:x}":0' for number in range(BODY_BYTES // 11)) + "}"
# Each route's bodies, where % stands for the large value.
FORMS = {"submit": ['{"kind":"a","unknown":%}', '{"kind":"a","meta":%}'],
         "bulk": ['{"kind":"a","unknown":%}'], "limit_set": ['{"queue":%}'],
         "step": ['{"signals":%}'], "schedule_put": ['{"cron":%}'],
         "schedules_sync": ['{"a":{"meta":%}}']}


class WrongBodies(WebCase):
    def start_web(self, *flags, **more):
        super().start_web("--timeout=60s", *flags, environment=NO_QUARANTINE, **more)

    def assert_refused_cheaply(self, method, path, body):
        """Returns the processor time that the refusal took."""
        pathlib.Path(f"/proc/{self.web.pid}/clear_refs").write_text("5")  # resets the peak
        memory, seconds = self.web.peak_memory(), self.web.processor_time()
        answer = self.ask(method, path, body)
        self.assertRegex(answer.body, '"code": ?"(invalid|too_big)"')
        self.assertNotIn("max-body", answer.body)
        self.assertLess(self.web.peak_memory() - memory, MAX_MEMORY)
        return self.web.processor_time() - seconds

    def test_every_route(self):
        self.await_all_shards()
        times = {}
        for name, method, path, _, body, params in read_routes():
            if body == "NONE":
                continue
            path = path.replace("{ID}", "0000000000001").replace("{NAME}", "a")
            path += "?source=app" if "source" in params else ""
            bodies = [("%", OBJECTS), ("%", KEYS)]
            bodies += [(form, FLOATS) for form in FORMS.get(name, ['{"ids":%}'])]
            for form, value in bodies:
                case = f"{name} {form.replace('%', value[:10])}"
                with self.subTest(case):
                    times[case] = self.assert_refused_cheaply(method, path,
                                                              form.replace("%", value))
        limit = MAX_TIMES_MEDIAN * statistics.median(times.values())
        self.assertEqual({case: time for case, time in times.items() if time > limit}, {})

    def test_the_refusal_names_the_mistake(self):
        value = [1] * 50000
        self.assert_problem(self.ask("POST", "/v1/jobs", {"kind": "a", "meta": value}), 400,
                            "invalid", "meta: must not be longer")
        self.assert_problem(self.ask("PUT", "/v1/schedules/a", {"cron": value}), 400, "invalid",
                            "cron", "too long")
        self.assert_problem(self.ask("PUT", "/v1/limits", {"queue": value * 2}), 400, "invalid",
                            "must be an object such as")

    def test_a_limit_may_be_padded(self):
        self.assertEqual(self.ask("PUT", "/v1/limits",
                                  '{"queue":"a","concurrency":1}' + " " * 100000).status, 200)


if __name__ == "__main__":
    main()
