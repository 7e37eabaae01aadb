"""A real nginx in a cluster's folder."""
import os
import shutil

from lib.programs import wait_for

TEMPORARY = "client_body", "proxy", "fastcgi", "uwsgi", "scgi"


def start_nginx(case, server, before=()):
    """`server` is the content of its server block. `before` goes before the command."""
    program = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")
    if not program:
        case.skipTest("nginx is not installed")
    folder = case.cluster.folder
    temporary = "".join(f"{what}_temp_path {folder}/{what};" for what in TEMPORARY)
    (folder / "nginx.conf").write_text(
        f"pid {folder}/nginx.pid; daemon off; master_process off; error_log stderr; events {{}}\n"
        f"http {{ access_log off; {temporary} server {{ {server} }} }}\n")
    nginx = case.cluster.start(
        "nginx", [*before, program, "-p", folder, "-c", folder / "nginx.conf", "-e", "stderr"])
    wait_for(lambda: (folder / "nginx.pid").exists() or not nginx.alive(), "nginx serves")
    case.assertTrue(nginx.alive(), nginx.log())
