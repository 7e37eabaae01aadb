"""The base class for tests of muster import."""
import csv
import select
import socket

from lib.cluster import Case


class ImportCase(Case):
    def write_input_file(self, content: str | bytes, name: str = "a.csv") -> str:
        data = content if isinstance(content, bytes) else content.encode()
        (self.cluster.folder / name).write_bytes(data)
        return name

    def jobs_of_kind(self, kind: str = "work") -> list[dict]:
        return [job for job in self.cluster.client().all_jobs() if job["kind"] == kind]

    def read_rejected_rows(self, name: str, delimiter: str = ",") -> list[list[str]]:
        with open(self.cluster.folder / name, encoding="utf-8-sig", newline="") as file:
            return list(csv.reader(file, delimiter=delimiter))[1:]

    def kill_import_after_bytes(self, count: int, words: tuple[str, ...]) -> None:
        """Forwards `count` bytes from `muster import` to the broker, and then kills the import."""
        host, port = self.cluster.endpoints["frontend"].removeprefix("tcp://").split(":")
        with socket.create_server((host, 0)) as listener:
            listener.settimeout(30)
            program = self.cluster.start_muster("import", *words, "--broker",
                                                f"tcp://{host}:{listener.getsockname()[1]}")
            client = listener.accept()[0]
            with client, socket.create_connection((host, int(port))) as broker:
                while count > 0:
                    source = select.select([client, broker], [], [], 30)[0][0]
                    data = source.recv(count)
                    self.assertTrue(data, "the import has ended early")
                    (broker if source is client else client).sendall(data)
                    count -= len(data) if source is client else 0
                program.kill()
