"""Starts the mock backend, and Turnpike and the peer with and without their rules."""

import contextlib
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from acl_rules import AS_IS, managed, protect
from conftest import eventually, free_port, nodes
from http_apis import HttpApi, url

GROUPS = ("Common", "KnownBadInputs", "SQLi", "AdminProtection")
NGINX = shutil.which("nginx") or "/usr/sbin/nginx"
MODULE = "/usr/lib/nginx/modules/ngx_http_modsecurity_module.so"
CORE_RULES = "/usr/share/modsecurity-crs/rules"
# Debian's modsecurity.conf enables request body access and the JSON and XML processors.
# That file also enables status reports to the vendor, so this configuration disables them.
RULES = f"""
Include /etc/nginx/modsecurity.conf
SecRuleEngine On
SecStatusEngine Off
SecResponseBodyAccess Off
SecAuditEngine Off
SecAuditLog /dev/null
Include /etc/modsecurity/crs/crs-setup.conf
Include {CORE_RULES}/*.conf
"""
# Without a master, the only worker is the process whose CPU time is measured.
CONFIGURATION = """
load_module %s;
daemon off; master_process off; pid nginx.pid; error_log stderr crit;
events {}
http {
    access_log off; keepalive_requests 1000000; client_body_buffer_size 16k;
    client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi; scgi_temp_path scgi;
    proxy_http_version 1.1; proxy_set_header Connection "";
    %s
    server { listen 127.0.0.1:%d; location / { %s } }
}
"""


@dataclass
class Server:
    pid: int
    port: int
    host: str = "api.example.com"


@contextlib.contextmanager
def nginx(location: str, settings: str = "") -> Iterator[Server]:
    if not all(Path(it).exists() for it in (NGINX, MODULE, CORE_RULES)):
        packages = "nginx libnginx-mod-http-modsecurity modsecurity-crs"
        raise SystemExit(f"the peer is missing; install the Debian packages {packages}")
    port = free_port()

    def listens() -> bool:
        assert process.poll() is None, "nginx failed to start; see its error above"
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "nginx.conf").write_text(CONFIGURATION % (MODULE, settings, port, location))
        with subprocess.Popen([NGINX, "-p", directory, "-c", "nginx.conf"]) as process:
            try:
                eventually(listens, what="nginx")
                yield Server(process.pid, port)
            finally:
                process.kill()


def peer(backend: Server, rules: bool) -> contextlib.AbstractContextManager[Server]:
    settings = f"upstream mock {{ server 127.0.0.1:{backend.port}; keepalive 4; }}"
    if rules:
        settings += f"modsecurity on; modsecurity_rules '{RULES}';"
    return nginx("proxy_pass http://mock;", settings)


@contextlib.contextmanager
def turnpike(backend: Server, rules: bool) -> Iterator[Server]:
    with tempfile.TemporaryDirectory() as directory, nodes(directory, 1) as [node]:
        api = HttpApi([node])
        api.route("$default", url(f"http://127.0.0.1:{backend.port}"))
        if rules:
            groups = {it: (managed(it), AS_IS) for it in GROUPS}
            protect(node, f"/apis/{api.id}/stages/$default", groups)
        yield Server(node.process.pid, node.ports["gateway"], api.host)
