"""Sample values for the rows of job_options.def."""
from lib import wire

# A sample value for each type of option: as text, and as the fields of a message.
SAMPLES = {
    "NAME": ("other", lambda member: {member: "other"}),
    "HANDLER": ("other", lambda member: {member: "other"}),
    "FLAG": ("true", lambda member: {member: 1}),
    "NUMBER": ("7", lambda member: {member: 7}),
    "DURATION": ("90s", lambda member: {member: 90_000}),
    "TIME": ("2030-01-31T09:00:00Z", lambda member: {member: 1_896_080_400_000}),
    "BACKOFF": ("linear:5s:10m", lambda member: {
        f"{member}_kind": 1, f"{member}_base_ms": 5_000, f"{member}_cap_ms": 600_000}),
    "META": ("a note", lambda member: {member: b"a note"}),
    "TRACE": (wire.TRACEPARENT, lambda member: {member: wire.TRACEPARENT}),
}
# The options of groups, unique jobs and batches. Most need a second option, so they have tests
# of their own.
FLOW = ("group_key", "ordered", "skip_parked", "unique_key", "unique_until", "debounce",
        "debounce_max", "batch", "after", "run_if", "expect", "keep_result")
# The options that a job shows as a point in time, which differs a little from job to job.
TIMES = {"delay": "run_at", "at": "run_at", "expires_in": "expires_at"}
OF_EACH_JOB = {"id", "created_at", "run_at", "state", "waits", "schedule", "nominal_time",
               "set_by"}


def sample_flag_args(flag, kind):
    """Returns the command-line arguments that set the option to its sample value."""
    return [f"--{flag}"] if kind == "FLAG" else [f"--{flag}", SAMPLES[kind][0]]
