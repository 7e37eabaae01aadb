"""./run bench --import: a CSV file with rows of 100 bytes, through muster import and Miller."""
import os
import pathlib
import subprocess
import time

import flow
import servers


def write_rows(path: pathlib.Path, rows: int) -> None:
    with open(path, "w", encoding="utf-8") as file:
        file.write("id,name,email,city,amount,joined\n")
        file.writelines(f'{n},"M\u00fcller, Ada {n}",ada.{n}@mail.example.org,Frankfurt am Main,'
                        f"{n % 9973}.50,2024-01-31\n" for n in range(rows))
    os.sync()


def measure_import_rows_per_s(broker: flow.Broker, rows: int,
                              words: tuple[str, ...] = ()) -> tuple[float, str]:
    """Returns the rows a second of `muster import` with these arguments, or of Miller if there are
    none."""
    path, bench = broker.folder / "rows.csv", broker.bench
    command = ([bench.programs / "muster", "import", *words] if words else
               [bench.packages.program("mlr", "miller"), "--icsv", "--ojsonl", "-S", "cat"])
    write_rows(path, rows)
    begun = time.monotonic()
    with subprocess.Popen([*command, path], env={**broker.env, "TMPDIR": str(broker.folder)},
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
                          preexec_fn=servers.die_with_parent) as process:
        errors = process.stderr.read() if process.stderr else ""
        _, status, used = os.wait4(process.pid, 0)
    if status:
        raise servers.Failed(errors.strip())
    return rows / (time.monotonic() - begun), (
        f"at most {used.ru_maxrss / 1024:.0f} MiB, {used.ru_utime + used.ru_stime:.1f} s of CPU, "
        f"for {path.stat().st_size / 1e6:.0f} MB")
