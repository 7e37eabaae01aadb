#!/usr/bin/env python3
"""report.send: adds up the results of the slices, and gives a mail to $SENDMAIL."""
import collections
import json
import os
import subprocess


def main() -> None:
    batch = os.environ["MUSTER_AFTER"]
    results = subprocess.check_output(["muster", "--json", "batch", "results", batch], text=True)
    total: collections.Counter[str] = collections.Counter()
    for line in results.splitlines():
        result = json.loads(line)["result"]
        total.update({**result, "rejected": len(result["rejected"])})
    mail = (f"To: admin@example.org\nSubject: Imported {batch}\n\n"
            + "".join(f"{name}: {count}\n" for name, count in total.items()))
    subprocess.run(os.environ.get("SENDMAIL", "sendmail -t"), shell=True, input=mail, text=True,
                   check=True)


main()
