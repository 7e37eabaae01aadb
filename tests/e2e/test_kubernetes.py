"""compose/kubernetes/ without a cluster: kubectl renders it, and each pod runs as a container, with
its command, environment, volumes, user and probes. Needs Docker and kubectl 1.24 or newer."""
import base64
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
import urllib.request
from typing import Any

from lib.compose import (FOLDER, IMAGE, answers, build_image, find_compose, remove_docker_objects,
                         reserve_docker_name)
from lib.main import main
from lib.programs import wait_for

Object = dict[str, Any]
SERVICE_LINKS = [f"--env={name}_PORT=tcp://10.0.0.1:7670"
                 for name in ("MUSTER", "MUSTERD", "MUSTER_WEB", "MUSTER_BROKER_0")]
# Fills a volume as the kubelet does: the files belong to root and fsGroup, behind two symbolic
# links.
FILL = """cd /volume; chown 0:$1 .; chmod 2775 .; [ -d /files ] || exit 0
mkdir ..1; cp /files/* ..1; chmod $2 ..1/*; ln -s ..1 ..data; ln -s ..data/* ."""
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def run_for_stdout(*words: object, text: str = "") -> str:
    done = subprocess.run([str(word) for word in words], input=text, capture_output=True, text=True,
                          timeout=120, check=False)
    if done.returncode:
        raise AssertionError(f"{words}: {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


class Pods(unittest.TestCase):
    uncomment = ""  # a pattern for the starts of the manifests' lines to uncomment

    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="muster-")))
        self.name = reserve_docker_name()
        self.pods: dict[str, Object] = {}
        self.objects = self.render_manifests()
        self.data = {name: one["data"] for (kind, name), one in self.objects.items()
                     if kind == "ConfigMap"}
        self.data["muster-keys"] = self.generate_secret_data()
        run_for_stdout("docker", "network", "create", "--internal", self.name)
        self.addCleanup(remove_docker_objects, self.name)
        self.addCleanup(self.print_logs_if_failed)

    def print_logs_if_failed(self) -> None:
        result = self._outcome.result
        if any(test is self for test, _ in result.failures + result.errors):
            ours = f"--filter=name={self.name}"
            for container in run_for_stdout("docker", "ps", "-aq", ours).split():
                subprocess.run(["docker", "logs", "--tail=20", container], check=False)

    def render_manifests(self) -> dict[tuple[str, str], Object]:
        copy = shutil.copytree(FOLDER / "kubernetes", self.folder / "copy")
        for path in (copy / "kustomization.yaml", copy / "base/muster.yaml"):
            path.write_text(re.sub(f"# (?={self.uncomment})", "", path.read_text()))
        text = run_for_stdout("kubectl", "label", "--local", "--filename=-", "--output=json",
                              "none-",
                              text=run_for_stdout("kubectl", "kustomize", copy))
        found = json.loads("[" + text.replace("}\n{", "},{") + "]")
        return {(one["kind"], one["metadata"]["name"]): one for one in found}

    def generate_secret_data(self) -> dict[str, str]:
        keys = self.folder / "keys"
        keys.mkdir()
        run_for_stdout("docker", "run", "--rm", "-i", f"--user={os.getuid()}",
                       f"--volume={keys}:/keys",
                       "--workdir=/keys", IMAGE, "sh",
                       text=(FOLDER / "kubernetes/keys.sh").read_text())
        secret = run_for_stdout("kubectl", "create", "secret", "generic", "muster-keys",
                                f"--from-file={keys}",
                                "--from-literal=webhook.url=http://muster-web:7680/no-receiver",
                                "--dry-run=client", "--output=json")
        return {key: base64.b64decode(value).decode()
                for key, value in json.loads(secret)["data"].items()}

    def ensure_volume(self, pod: str, spec: Object, name: str) -> str:
        """Returns a Docker volume for the pod. It outlives the pod, as a persistent volume claim
        does."""
        volume, files = f"{self.name}-{pod}-{name}", self.folder / f"{pod}-{name}"
        if files.exists():
            return volume
        files.mkdir()
        kind = next((one for one in spec["volumes"] if one["name"] == name), {})
        source = kind.get("secret") or kind.get("configMap") or {}
        data = self.data[source.get("secretName") or source["name"]] if source else {}
        for item in source.get("items") or [{"key": key, "path": key} for key in data]:
            (files / item["path"]).write_text(data[item["key"]])
        run_for_stdout("docker", "volume", "create", volume)
        run_for_stdout("docker", "run", "--rm", "--user=0", "--network=none",
                       f"--volume={volume}:/volume",
                       *([f"--volume={files}:/files:ro"] if source else []), IMAGE, "sh", "-ec",
                       FILL, "sh",
                       spec["securityContext"]["fsGroup"], f"{source.get('defaultMode', 0o644):o}")
        return volume

    def docker_run_args(self, pod: str, spec: Object, container: Object) -> list[str]:
        variables = {}
        for source in container.get("envFrom", []):
            variables.update(self.data[(source.get("secretRef") or source["configMapRef"])["name"]])
        for one in container.get("env", []):
            ref = one.get("valueFrom", {}).get("secretKeyRef")
            variables[one["name"]] = self.data[ref["name"]][ref["key"]] if ref else one["value"]
        self.assertEqual(container["securityContext"], {
            "allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"]}})
        return ["--read-only", "--cap-drop=ALL", "--security-opt=no-new-privileges",
                "--user={runAsUser}:{runAsGroup}".format(**spec["securityContext"]),
                f"--network={self.name}", f"--hostname={pod}", *SERVICE_LINKS,
                *(f"--env={name}={value}" for name, value in variables.items()),
                *(f"--volume={self.ensure_volume(pod, spec, mount['name'])}:{mount['mountPath']}:"
                  f"{'ro' if mount.get('readOnly') else 'rw'},nocopy"
                  for mount in container.get("volumeMounts", [])),
                IMAGE, *container["command"], *container.get("args", [])]

    def start(self, pod: str) -> None:
        """Starts a pod as a container, which others reach by the names of the Services that select
        it."""
        workload = self.objects.get(("Deployment", pod)) or self.objects["StatefulSet", pod[:-2]]
        template = workload["spec"]["template"]
        labels = {**template["metadata"]["labels"], "statefulset.kubernetes.io/pod-name": pod}
        names = [f"--network-alias={name}" for (kind, name), one in self.objects.items()
                 if kind == "Service" and one["spec"]["selector"].items() <= labels.items()]
        spec = self.pods[pod] = template["spec"]
        for container in spec.get("initContainers", []):
            run_for_stdout("docker", "run", "--rm", *self.docker_run_args(pod, spec, container))
        run_for_stdout("docker", "run", "--detach", f"--name={self.name}-{pod}", *names,
                       *self.docker_run_args(pod, spec, spec["containers"][0]))

    def stop(self, pod: str) -> None:
        grace = self.pods[pod].get("terminationGracePeriodSeconds", 30)
        run_for_stdout("docker", "stop", "-t", grace, f"{self.name}-{pod}")
        self.assertEqual(run_for_stdout("docker", "wait", f"{self.name}-{pod}"), "0\n", pod)
        run_for_stdout("docker", "rm", "--volumes", f"{self.name}-{pod}")

    def http_get(self, pod: str, port: object, path: str, **headers: str) -> bytes:
        address = run_for_stdout(
            "docker", "inspect", f"{self.name}-{pod}",
            "--format={{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}").strip()
        request = urllib.request.Request(f"http://{address}:{port}{path}", headers=headers)
        with HTTP.open(request, timeout=30) as answer:
            return bytes(answer.read())

    def probe_passes(self, pod: str, kind: str) -> bool:
        probe = self.pods[pod]["containers"][0][f"{kind}Probe"]
        if "exec" in probe:
            return answers(["docker", "exec", f"{self.name}-{pod}", *probe["exec"]["command"]])
        try:
            self.http_get(pod, **probe["httpGet"])
        except OSError:
            return False
        return True

    def wait_probe_results(self, pod: str, **wanted: bool) -> None:
        wait_for(lambda: all(self.probe_passes(pod, kind) == wanted[kind] for kind in wanted),
                 f"{pod}: {wanted}")

    def run_muster_json(self, *words: str) -> Any:
        web = f"{self.name}-muster-web"
        return json.loads(run_for_stdout("docker", "exec", web, "muster", "--json", *words))

    def wait_job_state(self, job: str, state: str) -> Any:
        wait_for(lambda: self.run_muster_json("show", job)["state"] == state, f"{job} is {state}")
        return self.run_muster_json("show", job)


class OneBroker(Pods):
    uncomment = "- scaling|daily:"

    def fetch_keda_metric(self) -> float:
        """Returns the figure that KEDA would scale by, fetched as KEDA does it."""
        [trigger] = self.objects["ScaledObject", "muster-worker"]["spec"]["triggers"]
        access = self.objects["TriggerAuthentication", trigger["authenticationRef"]["name"]]
        [secret] = access["spec"]["secretTargetRef"]
        [place] = re.findall(r"//(.+)\.muster:(\d+)(/.*)", trigger["metadata"]["url"])
        [(queue, key)] = re.findall(r'queue=="(.+)"\)\.(\w+)', trigger["metadata"]["valueLocation"])
        rows = self.http_get(*place,
                             Authorization=f"Bearer {self.data[secret['name']][secret['key']]}")
        return next((float(row[key]) for row in json.loads(rows) if row["queue"] == queue), 0)

    def test_all_parts(self) -> None:
        self.start("muster-web")
        self.wait_probe_results("muster-web", liveness=True, readiness=False)
        for pod in ("muster-broker-0", "muster-scheduler", "muster-alerts"):
            self.start(pod)
        self.wait_probe_results("muster-broker-0", startup=True, liveness=True, readiness=True)
        self.wait_probe_results("muster-web", liveness=True, readiness=True)
        wait_for(lambda: self.run_muster_json("schedule", "list"), "the scheduler's schedule")

        job = self.run_muster_json("submit", "nap")["id"]
        wait_for(lambda: self.fetch_keda_metric() > 0, "a job that waits for a worker")
        self.stop("muster-broker-0")
        self.start("muster-broker-0")  # The job is still on the broker's volume.
        self.start("muster-worker")
        self.wait_job_state(job, "running")
        self.stop("muster-worker")
        self.assertEqual(self.run_muster_json("show", job)["state"], "completed")
        self.assertEqual(self.fetch_keda_metric(), 0)
        worker = self.pods["muster-worker"]
        [drain] = re.findall(r"--drain-timeout=(\d+)s", str(worker["containers"]))
        self.assertGreaterEqual(worker["terminationGracePeriodSeconds"], int(drain) + 15)

        self.run_muster_json("pause", "default")  # More workers would not help a paused queue.
        self.run_muster_json("submit", "nap")
        self.assertEqual(self.fetch_keda_metric(), 0)
        for pod in ("muster-alerts", "muster-scheduler", "muster-web"):
            self.stop(pod)


class Pair(Pods):
    uncomment = "- postgres"

    def test_takeover(self) -> None:
        database = f"{self.name}-postgres"
        run_for_stdout("docker", "run", "--detach", f"--name={database}", f"--network={self.name}",
                       "--env=POSTGRES_USER=muster", "--env=POSTGRES_PASSWORD=secret",
                       "postgres:15")
        wait_for(lambda: answers(["docker", "exec", database, "pg_isready", "-h", "127.0.0.1"]),
                 "PostgreSQL", timeout=90)
        self.data["muster-postgres"] = {"MUSTERD_STORE": f"postgresql://muster:secret@{database}"}
        for pod in ("muster-broker-0", "muster-broker-1"):
            self.start(pod)
            self.wait_probe_results(pod, startup=True, liveness=True, readiness=True)
        self.start("muster-web")
        self.start("muster-worker")
        job = self.wait_job_state(self.run_muster_json("submit", "nap")["id"], "running")["id"]

        self.stop("muster-broker-0")  # This imitates a rolling update.
        self.start("muster-broker-0")
        self.wait_probe_results("muster-broker-0", liveness=True, readiness=True)
        self.assertEqual(len(self.wait_job_state(job, "completed")["attempts"]), 1)
        self.assertEqual(self.run_muster_json("brokers")[0]["host"], "muster-broker-1")

        run_for_stdout("docker", "kill", "--signal=STOP", f"{self.name}-muster-broker-1")
        self.wait_probe_results("muster-broker-1", liveness=False, readiness=False)
        self.assertEqual(self.run_muster_json("brokers")[0]["host"], "muster-broker-0")
        self.wait_job_state(self.run_muster_json("submit", "nap")["id"], "running")
        self.wait_probe_results("muster-web", readiness=True)

        # The broker stays live, because restarting it would not help.
        run_for_stdout("docker", "kill", database)
        self.wait_probe_results("muster-broker-0", liveness=True, readiness=False)


if __name__ == "__main__":
    # kubectl must not reach any real cluster.
    os.environ.update(KUBECONFIG=os.devnull, KUBERNETES_MASTER="http://127.0.0.1:0")
    if not answers(["sh", "-c", "kubectl version --client --output=json | grep kustomizeVersion"]):
        print("skipped: this test needs kubectl 1.24 or newer")
        sys.exit(77)
    find_compose()
    build_image()
    main()
