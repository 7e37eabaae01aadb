"""./run bench: muster, its peers and the bare limit on the same work, in rounds that interleave.

Exit status: 0 when no run failed; 1 when one did, or lost or doubled a job; 2 for wrong options. A
peer that cannot be had here is left out, and the table says why.
"""
import argparse
import functools
import os
import pathlib
import signal
import sys

import cloud
import on_library
import packages
import report
import runs
import servers

IN_MEMORY = ("tmpfs", "ramfs")


def count(text):
    value = int(text.replace("_", ""))
    if value < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return value


def options():
    parser = argparse.ArgumentParser(prog="./run bench", description=(
        "Measure muster, its peers and the bare limit (ZeroMQ and LMDB without a job system) on "
        "the same work."), epilog="names: " + ", ".join(run.name for run in runs.RUNS))
    parser.add_argument("--rounds", type=count, default=3, help="of all of them (3)")
    parser.add_argument("--jobs", type=count, metavar="N", help=(
        f"for muster's first run ({runs.RUNS[0].jobs}); the others get theirs in proportion"))
    parser.add_argument("--only", default="", metavar="NAME,...",
                        help="these alone; the beginning of a name means all that begin so")
    group = parser.add_mutually_exclusive_group()
    group.add_argument("--store", choices=["postgres"],
                       help="compare queues whose jobs are in one PostgreSQL")
    group.add_argument("--language", choices=list(runs.LIBRARY_RUNS),
                       help="compare a library with BullMQ, Sidekiq or Celery")
    group.add_argument("--flow", action="store_const", const="flow",
                       help="measure limits, groups and batches")
    group.add_argument("--import", action="store_const", const="import", dest="imports",
                       help="compare muster import with Miller; --jobs counts rows")
    group.add_argument("--steps", action="store_const", const="steps",
                       help="measure durable steps; --jobs counts those of one job")
    group.add_argument("--spool", action="store_const", const="spool",
                       help="measure the delivery of a spool; --jobs counts its files")
    parser.add_argument("--cloud", action="store_true", help=(
        f"with --language: simulate syncs of {cloud.SYNC_US / 1000:g} ms and round trips of "
        f"{cloud.ROUND_TRIP_US / 1000:g} ms, for muster and Redis alike"))
    parser.add_argument("--older", type=lambda text: pathlib.Path(text).resolve(), metavar="DIR",
                        help="build/bin of another checkout, to compare with: plain jobs for "
                        "--flow, and its programs with its library for --language")
    parser.add_argument("--json", action="store_true", help="print JSON")
    parser.add_argument("--data", default="build", metavar="DIR",
                        help="where to put the data: not tmpfs (build)")
    parser.add_argument("--build", default="build", metavar="DIR", help=argparse.SUPPRESS)
    args = parser.parse_args()
    args.group = (args.store or args.language or args.flow or args.imports or args.steps
                  or args.spool)
    if args.cloud and not args.language:
        parser.error("--cloud needs --language")
    try:
        args.runs = runs.chosen([word for word in args.only.split(",") if word], args.group,
                                args.cloud)
    except ValueError as why:
        parser.error(str(why))
    if not os.path.isdir(args.data):
        parser.error(f"--data {args.data}: no such folder")
    if args.older and not ((args.flow or args.language) and (args.older / "muster").is_file()):
        parser.error(f"--older {args.older}: needs --flow or --language, and muster and musterd in "
                     "this folder")
    if args.language and not args.older:
        args.runs = [run for run in args.runs if not run.name.endswith(runs.OLDER)]
    elif args.language and not on_library.find_sdk_folder(args.older):
        parser.error(f"--older {args.older}: no folder above it has client/sdk; name the build/bin "
                     "of a checkout")
    return parser, args


def say(text):
    print("bench: " + text, file=sys.stderr, flush=True)


def measure(bench, chosen, rounds):
    """Per run: its rates, why it was left out, why it failed."""
    rates = {run.name: [] for run in chosen}
    skipped, failed = {}, {}
    for number in range(1, rounds + 1):
        for run in chosen:
            if run.name in skipped or run.name in failed:
                continue
            os.sync()  # what the run before left to be written is not this one's
            try:
                rate = bench.measure(run)
                rates[run.name].append(rate)
                say(f"round {number}: {run.name}: {rate:,.0f} {run.unit}")
            except packages.Unavailable as why:
                skipped[run.name] = str(why)
                say(f"{run.name} is left out: {why}")
            except servers.Failed as why:
                failed[run.name] = str(why)
                say(f"{run.name} has failed: {why}")
    return rates, skipped, failed


def versions(bench, chosen, skipped):
    found = {"muster": report.output(str(bench.programs / "muster"), "--version").split(" ", 1)[-1],
             "libzmq": report.output("pkg-config", "--modversion", "libzmq"),
             "LMDB": report.output("pkg-config", "--modversion", "lmdb")}
    for language in {run.on_library.language for run in chosen
                     if run.on_library and run.name not in skipped}:
        found.update(on_library.LANGUAGES[language].versions(bench))
        if bench.older:
            found["the older library from"] = str(on_library.find_sdk_folder(bench.older))
    for run in chosen:
        if run.server and run.name not in skipped and run.server not in found:
            found[run.server] = servers.version(bench.packages, run.server)
    return {name: text for name, text in found.items() if text}


def leave(number, _frame):
    raise SystemExit(128 + number)


def main():
    parser, args = options()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, leave)
    machine = report.machine(args.data)
    if machine["filesystem"] in IN_MEMORY:
        parser.error(f"--data {args.data} is in memory, where syncing costs nothing: name a folder "
                     "on a disk")
    build = pathlib.Path(args.build).resolve()
    data = pathlib.Path(args.data).resolve()
    bench = runs.Bench(build / "bin", build / "bench", packages.Packages(build / "peers"), data,
                       args.jobs / runs.GROUPS[args.group][0].jobs if args.jobs else 1,
                       args.older)
    rates, skipped, failed = measure(bench, args.runs, args.rounds)
    results = [report.summarize(run, bench.jobs(run), rates[run.name], skipped.get(run.name),
                                failed.get(run.name), bench.remarks.get(run.name))
               for run in args.runs]
    whole = {"machine": machine, "versions": versions(bench, args.runs, skipped),
             "rounds": args.rounds, "payload_bytes": runs.PAYLOAD,
             "references": report.add_ratios(results, args.runs), "results": results}
    table = report.flow_table if args.group and not args.store else report.table
    report.add_processor_time(results, bench.processor_us)
    if args.language:
        report.add_details(results, bench.details)
        table = functools.partial(report.library_table, language=args.language)
    print(report.as_json(whole) if args.json else table(whole))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
