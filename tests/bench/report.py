"""The result of all rounds, as a table in Markdown and as JSON."""
import json
import os
import pathlib
import platform
import re
import statistics
import subprocess

import cloud
import on_library
import runs

# of a result, by its unit
KEYS = {"jobs/s": "jobs_per_s", "MB": "megabytes", "%": "percent", "slot": "slot",
        "commits": "commits", "rows/s": "rows_per_s", "µs": "microseconds"}


def output(*command):
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=10)
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return done.stdout.strip() if done.returncode == 0 else ""


def machine(data):
    info = pathlib.Path("/proc/cpuinfo").read_text(errors="replace")
    model = re.search(r"^model name\s*:\s*(.*)", info, re.M)
    system = re.search(r'^PRETTY_NAME="?([^"\n]*)', output("cat", "/etc/os-release"), re.M)
    return {
        "system": system[1] if system else platform.system(),
        "kernel": platform.release(),
        "cpu": model[1].strip() if model else platform.machine(),
        "cores": len(os.sched_getaffinity(0)),
        "filesystem": output("df", "--output=fstype", str(data)).split("\n")[-1] or "unknown",
        "load_before": round(os.getloadavg()[0], 2),
    }


def best(results, prefix):
    """The fastest of those whose names begin so, or None."""
    found = [result for result in results
             if result["name"].startswith(prefix) and "jobs_per_s" in result]
    return max(found, key=lambda result: result["jobs_per_s"]["median"], default=None)


def summarize(run, jobs, rates, skipped, failed, remark=None):
    result = {"name": run.name, "durable": run.durable, "batching": run.batching, "jobs": jobs}
    if remark:
        result["remark"] = remark
    if failed:
        result["failed"] = failed
    elif skipped:
        result["skipped"] = skipped
    elif rates:
        result[KEYS[run.unit]] = {"median": round(statistics.median(rates)),
                                  "min": round(min(rates)), "max": round(max(rates)),
                                  "rounds": [round(rate) for rate in rates]}
        if run.on_library and run.on_library.sleep_ms and run.unit != "MB":
            ideal = run.on_library.slots * 1000 / run.on_library.sleep_ms
            result["to_ideal"] = round(statistics.median(rates) / ideal, 4)
    return result


def add_ratios(results, chosen=runs.RUNS):
    """Each median over that of the fastest Redis with fsync always, and over the bare limit's; what
    is encrypted also over muster without. Processes are compared with their peer alone."""
    add_beside(results, chosen)
    references = {"to_redis_always": best(results, runs.REDIS_ALWAYS),
                  "to_limit": best(results, runs.LIMIT)}
    plain = {"to_plain": best([one for one in results if one["name"] == runs.MUSTER], "")}
    for result in results:
        if result["name"].startswith(runs.PROCESSES):
            continue
        compared = references | plain if result["name"] == runs.ENCRYPTED else references
        for key, reference in compared.items():
            if reference and "jobs_per_s" in result:
                result[key] = round(result["jobs_per_s"]["median"]
                                    / reference["jobs_per_s"]["median"], 4)
    return {key: reference["name"] for key, reference in references.items() if reference}


def median_ratio(ours, theirs):
    """The median of the rounds' ratios: the machine may change from round to round."""
    return round(statistics.median(one / other for one, other in zip(ours, theirs)), 4)


def add_beside(results, chosen):
    rounds = {one["name"]: one[key]["rounds"] for one in results
              for key in ("jobs_per_s", "rows_per_s", "microseconds") if key in one}
    by_name = {one["name"]: one for one in results}
    for run in chosen:
        if run.name not in rounds:
            continue
        result, older = by_name[run.name], run.name + runs.OLDER
        if run.beside in rounds:
            result["beside"] = run.beside
            result["to_beside"] = median_ratio(rounds[run.name], rounds[run.beside])
        if (default := run.beside + runs.DEFAULT) in rounds:
            result["to_default"] = median_ratio(rounds[run.name], rounds[default])
        if run.on_library and older in rounds:
            result["to_older"] = median_ratio(rounds[run.name], rounds[older])


def add_processor_time(results, processor_us):
    """The microseconds of each process for a job, and their ratios to a peer and to --older."""
    def by_process(name):
        rounds = [{**one, "all": sum(one.values())} for one in processor_us[name]]
        return {process: [one[process] for one in rounds] for process in rounds[0]}

    for result in results:
        if not processor_us.get(name := result["name"]):
            continue
        ours = by_process(name)
        result["processor_us"] = {process: round(statistics.median(rounds), 1)
                                  for process, rounds in ours.items()}
        beside = result.get("beside", "")
        for key, other in ("beside", beside), ("default", beside + runs.DEFAULT):
            if processor_us.get(other):
                result[f"processor_to_{key}"] = median_ratio(ours["all"], by_process(other)["all"])
        if "to_older" in result:
            result["processor_to_older"] = {
                process: median_ratio(ours[process], rounds)
                for process, rounds in by_process(name + runs.OLDER).items()}


def add_details(results, details):
    for result in results:
        for key, rounds in details[result["name"]].items():
            result[key] = round(statistics.median(rounds), 2)


def times(value):
    return "" if value is None else f"{value:.2f}" if value >= 0.1 else f"{value:.3f}"


def percent(value):
    return "" if value is None else f"{value:.0%}" if value >= 0.1 else f"{value:.1%}"


def row(result):
    cells = [result["name"], result["durable"]]
    if "jobs_per_s" not in result:
        return cells + ["failed" if "failed" in result else "left out", "", "", ""]
    rate = result["jobs_per_s"]
    return cells + [f"{rate['median']:,}", f"{rate['min']:,} to {rate['max']:,}",
                    times(result.get("to_redis_always")), percent(result.get("to_limit"))]


def heading(report, jobs=f"Jobs of {runs.PAYLOAD} bytes"):
    head, versions = report["machine"], report["versions"]
    return [f"{head['cpu']}, {head['cores']} cores, {head['system']}, Linux {head['kernel']}, "
            f"{head['filesystem']}; load {head['load_before']} before.",
            ", ".join(f"{name} {text}" for name, text in versions.items()) + ".",
            f"{jobs}; one submitting and one working process, "
            f"{report['rounds']} round{'s interleaved' if report['rounds'] > 1 else ''}.", ""]


def markdown(rows):
    """The first two columns are text, the others numbers."""
    lines = []
    widths = [max(map(len, column)) for column in zip(*rows)]
    for number, cells in enumerate(rows):
        lines.append("| " + " | ".join(cell.rjust(width) if i > 1 and number else cell.ljust(width)
                                       for i, (cell, width) in enumerate(zip(cells, widths)))
                     + " |")
        if number == 0:
            lines.append("|" + "|".join("-" * (width + 1) + (":" if i > 1 else "-")
                                        for i, width in enumerate(widths)) + "|")
    return lines


def troubles(result):
    return [f"{result['name']} {word}: {result[key]}"
            for key, word in (("skipped", "left out"), ("failed", "failed")) if key in result]


def library_run(result, language):
    """The run, and the first cells of its rows."""
    [run] = [run for run in runs.LIBRARY_RUNS[language] if run.name == result["name"]]
    system = "older muster" if run.name.endswith(runs.OLDER) else run.on_library.system
    if run.server:
        system += ", " + (run.on_library.appendfsync or "default")
    elif run.on_library.spool:
        system += ", spool"
    return run, [run.on_library.what, system]


def library_row(result, language):
    run, cells = library_run(result, language)
    if not (figure := result.get(KEYS[run.unit])):
        return cells + ["failed" if "failed" in result else "left out", "", "", "", "", ""]
    return cells + [f"{figure['median']:,} {run.unit}", f"{figure['min']:,} to {figure['max']:,}",
                    *(times(result.get(key)) for key in ("to_default", "to_beside", "to_older")),
                    percent(result.get("to_ideal"))]


def processor_table(results, language):
    columns = [*on_library.PROCESSES, "all"]
    rows = [["work", "system", *columns]]
    for result in results:
        _, cells = library_run(result, language)
        if spent := result.get("processor_us"):
            rows.append(cells + [str(spent.get(name, "")) for name in columns])
        if ratios := result.get("processor_to_older"):
            rows.append(["", "x older", *(times(ratios.get(name)) for name in columns)])
        for label, key in ("x default", "default"), ("x always", "beside"):
            if ratio := result.get(f"processor_to_{key}"):
                rows.append(["", label, *[""] * len(on_library.PROCESSES), times(ratio)])
    return ["Microseconds of processor time for a job:", "", *markdown(rows), ""]


def pauses_table(results, language):
    head = ["work", "system", "median", "90th percentile", "commits a job"]
    rows = [[*library_run(one, language)[1], f"{one['microseconds']['median']:,}",
             f"{one['p90_us']:,.0f}", times(one.get("commits_per_job"))]
            for one in results if "microseconds" in one]
    return ["Microseconds that a submit blocks:", "", *markdown([head, *rows]), ""] if rows else []


def cloud_table(results, language):
    columns = {"sync_us": "sync, median", "sync_mean_us": "mean",
               "round_trip_us": "round trip, median", "round_trip_mean_us": "mean",
               "relay_us": "relay's CPU a job"}
    rows = [[*library_run(one, language)[1],
             *(f"{one[key]:,.0f}" if key in one else "" for key in columns),
             f"{one['syncs_per_job']:.2f}"] for one in results if "round_trip_us" in one]
    if not rows:
        return []
    return [f"The simulated cloud aims at syncs of {cloud.SYNC_US:,} µs and round trips of "
            f"{cloud.ROUND_TRIP_US} µs. Microseconds during the runs:", "",
            *markdown([["work", "system", *columns.values(), "syncs a job"], *rows]), ""]


def library_table(report, language):
    rows = [["work", "system", "median", "min to max", "x default", "x always", "x older",
             "of the ideal"],
            *(library_row(result, language) for result in report["results"])]
    return "\n".join([*heading(report, f"Jobs other than orders have {runs.PAYLOAD} bytes"),
                      *markdown(rows), "", *pauses_table(report["results"], language),
                      *cloud_table(report["results"], language),
                      *processor_table(report["results"], language),
                      "The peer's Redis has its default settings, or appendfsync always.",
                      "A ratio is the median of the rounds' ratios.",
                      *(line for result in report["results"] for line in troubles(result))])


def flow_row(result):
    [run] = [run for run in runs.FLOW_RUNS + runs.IMPORT_RUNS + runs.STEP_RUNS + runs.SPOOL_RUNS
             if run.name == result["name"]]
    cells, figure = [run.name, run.batching, f"{result['jobs']:,}"], result.get(KEYS[run.unit])
    if not figure:
        return cells + ["failed" if "failed" in result else "left out", "", ""]
    ratio = f"{result['to_beside']:.3f} x {run.beside}" if "to_beside" in result else ""
    return cells + [f"{figure['median']:,} {run.unit}", f"{figure['min']:,} to {figure['max']:,}",
                    ratio]


def flow_table(report):
    results = report["results"]
    rows = [["name", "work", "jobs", "median", "min to max", "ratio"], *map(flow_row, results)]
    remarks = [f"{one['name']}: {one['remark']}" for one in results if "remark" in one]
    return "\n".join([*heading(report), *markdown(rows), "",
                      "A ratio is the median of the rounds' ratios."
                      + (" In the last round:" if remarks else ""), *remarks,
                      *(line for result in results for line in troubles(result))])


def processor_lines(result):
    if "processor_us" not in result:
        return []
    line = f"{result['name']} uses {result['processor_us']['all']:,.0f} µs of processor time a job"
    if "processor_to_beside" in result:
        line += f", {result['processor_to_beside']:.2f} of what {result['beside']} uses"
    return [line + "."]


def table(report):
    references = report["references"]
    rows = [["system", "durable", "jobs/s, median", "min to max", "x redis-always", "of the limit"]]
    rows += [row(result) for result in report["results"]]
    lines = heading(report) + markdown(rows)
    names = {"to_redis_always": "redis-always", "to_limit": "the limit"}
    meant = [f"{names[key]} is {name}" for key, name in references.items()]
    if meant:
        lines += ["", "In the ratios " + " and ".join(meant) + "."]
    for result in report["results"]:
        if "to_plain" in result:
            lines.append(f"{result['name']} does {result['to_plain']:.2f} of what muster does "
                         "without encryption.")
        if "to_beside" in result:
            lines.append(f"{result['name']} does {result['to_beside']:.2f} of what "
                         f"{result['beside']} does: the median of the rounds' ratios.")
        lines += processor_lines(result) + troubles(result)
    return "\n".join(lines).rstrip()


def as_json(report):
    return json.dumps(report, indent=1)
