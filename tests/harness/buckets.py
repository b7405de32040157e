"""MinIO and SeaweedFS on loopback, and servers in front of them, for tests of backups in a bucket."""

import base64
import contextlib
import hashlib
import hmac
import http.client
import http.server
import re
import socket
import subprocess
import threading
import time
import unittest
import urllib.parse
from pathlib import Path

from .case import cache_dir, wait_until

KEY, SECRET = "tester", "tester/secret+1"
DOMAIN = "s3.test"  # never looked up: it is reached through http_proxy


def fetched(*path):
    program = cache_dir().joinpath(*path)
    if not program.exists():
        raise unittest.SkipTest(f"{program} is missing: scripts/test fetches it")
    return program


def send(port, method, target, body=b"", fields=None):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=120)) as connection:
        connection.request(method, target, body, fields or {})
        answer = connection.getresponse()
        return answer.status, dict(answer.getheaders()), answer.read()


@contextlib.contextmanager
def reserved_port():
    with socket.socket() as reserved:
        # Bound, the port is given to nobody else. With SO_REUSEADDR on both, the server can still listen on it.
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]


@contextlib.contextmanager
def serving(command, log, env=None, port=None, cwd=None):
    """Runs command(port), by default on a free port, and yields the port once it accepts connections."""
    with contextlib.nullcontext(port) if port else reserved_port() as port:
        with open(log, "ab") as output, subprocess.Popen(command(port), stdin=subprocess.DEVNULL, stdout=output,
                                                         stderr=output, env=env or {}, cwd=cwd) as process:
            def listens():
                assert process.poll() is None, log.read_text()
                with socket.socket() as probe:
                    return probe.connect_ex(("127.0.0.1", port)) == 0
            try:
                wait_until(listens, 120, log.read_text)
                yield port
            finally:
                process.kill()


class Store(contextlib.ExitStack):
    """An S3 server on `port`."""

    def call(self, method, path, query="", body=b"", fields=None, service="s3"):
        """A signed request. It must succeed, but is repeated while the server is starting."""
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        body_hash = hashlib.sha256(body).hexdigest()
        fields = dict(sorted({"host": f"127.0.0.1:{self.port}", "x-amz-content-sha256": body_hash, "x-amz-date": now,
                              "content-md5": base64.b64encode(hashlib.md5(body).digest()).decode(),
                              **(fields or {})}.items()))
        names, scope = ";".join(fields), f"{now[:8]}/{self.region}/{service}/aws4_request"
        canonical = "\n".join([method, path, query, *(f"{n}:{v}" for n, v in fields.items()), "", names, body_hash])
        signature = f"AWS4{SECRET}".encode()
        for part in [*scope.split("/"),
                     f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"]:
            signature = hmac.digest(signature, part.encode(), "sha256")
        fields["Authorization"] = (f"AWS4-HMAC-SHA256 Credential={KEY}/{scope}, SignedHeaders={names}, "
                                   f"Signature={signature.hex()}")

        def answered():
            answer = send(self.port, method, f"{path}?{query}", body, fields)
            return answer[0] != 503 and answer
        status, _, text = wait_until(answered, 120, "the store is ready")
        assert status // 100 == 2, text
        return text

    def bucket(self, fields=None):
        self.count += 1
        self.call("PUT", f"/bucket{self.count}", fields=fields)
        return f"bucket{self.count}"

    def keys(self, bucket):
        listed = self.call("GET", f"/{bucket}", "encoding-type=url").decode()
        return [urllib.parse.unquote_plus(key) for key in re.findall("<Key>(.*?)</Key>", listed)]


class Minio(Store):
    """Checks every signature. By default it would ask its makers for updates and serve a console."""

    def __init__(self, directory, region):
        super().__init__()
        self.data, self.region, self.count = directory / "data", region, 0
        program = fetched("minio", "conda", "bin", "minio")
        self.port = self.enter_context(serving(
            lambda port: [program, "server", "--quiet", "--address", f"127.0.0.1:{port}",
                          "--certs-dir", directory / "certs", self.data],
            directory / "minio.log",
            {"HOME": str(directory), "MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_DOMAIN": DOMAIN,
             "MINIO_SITE_REGION": region, "MINIO_UPDATE": "off", "MINIO_CALLHOME_ENABLE": "off",
             "MINIO_BROWSER": "off"}))
        self.url = f"http://127.0.0.1:{self.port}"

    def temporary_key(self):
        """A key that works only with its session token, as an answer to AssumeRoleWithWebIdentity."""
        answer = self.call("POST", "/", body=b"Action=AssumeRole&Version=2011-06-15", service="sts",
                           fields={"content-type": "application/x-www-form-urlencoded"})
        return answer.replace(b"AssumeRoleRes", b"AssumeRoleWithWebIdentityRes")


class Seaweed(Store):
    """SeaweedFS in one process. By default it would listen on the machine's address, also for Iceberg."""

    def __init__(self, directory):
        super().__init__()
        self.directory, self.data, self.region, self.count = directory, directory / "data", "us-east-1", 0
        self.program = fetched("seaweedfs", "conda", "bin", "weed")
        self.data.mkdir()
        # It stores its own addresses, so they must stay for a restart.
        self.ports = {f"{part}.port{kind}": self.enter_context(reserved_port())
                      for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
        self.port = self.ports["s3.port"]
        self.url = f"http://127.0.0.1:{self.port}"
        self.running = self.enter_context(contextlib.ExitStack())
        self.start()

    def start(self):
        command = [self.program, "server", "-s3", f"-dir={self.data}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
                   "-master.telemetry=false", "-master.peers=none", "-s3.port.iceberg=0", "-volume.max=32",
                   "-master.volumeSizeLimitMB=64", "-volume.minFreeSpace=0", "-filer.localSocket=filer.sock",
                   "-s3.localSocket=s3.sock", *(f"-{name}={port}" for name, port in self.ports.items())]
        env = {"HOME": str(self.directory), "TMPDIR": str(self.directory), "AWS_ACCESS_KEY_ID": KEY,
               "AWS_SECRET_ACCESS_KEY": SECRET}
        for part in ("master", "volume", "filer", "s3"):  # no flag moves these
            left = Path(f"/tmp/seaweedfs-{part}-grpc-{self.ports[f'{part}.port.grpc']}.sock")
            self.running.callback(left.unlink, missing_ok=True)
        self.running.enter_context(serving(lambda _: command, self.directory / "weed.log", env, self.port,
                                           self.directory))

    def kill(self):
        self.running.close()


class Front(http.server.ThreadingHTTPServer):
    """Passes requests on to MinIO, and shortens lists to two objects a page.

    `fault(request, forward)` may answer instead, with (status, fields, body).
    """

    def __init__(self, minio, tls=None):
        super().__init__(("127.0.0.1", 0), FrontHandler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.minio, self.fault, self.tunnels = minio, None, []
        self.url = f"http{'s' if tls else ''}://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """Tests kill clients."""


class FrontHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def forward(self):
        status, fields, body = send(self.server.minio.port, self.command, self.path, self.body, self.headers)
        for extra in re.findall(rb"<Contents>.*?</Contents>", body if "prefix=" in self.path else b"")[2:]:
            body = body.replace(extra, b"").replace(b"<IsTruncated>false", b"<IsTruncated>true")
        return status, fields, body

    def answer(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fault = self.server.fault
        status, fields, body = (fault and fault(self, self.forward)) or self.forward()
        self.send_response_only(status)
        for name, value in {**fields, "Content-Length": len(body)}.items():
            if name != "Transfer-Encoding":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = do_POST = do_DELETE = answer

    def do_CONNECT(self):
        self.server.tunnels.append(self.path)
        self.send_error(403)

    def log_message(self, *_):
        pass


def nginx_before(minio, directory, settings):
    """nginx passes on the host's name without a port, as most configurations do."""
    program = fetched("proxies", "nginx")

    def command(port):  # the paths in the file are relative to -p, which may have spaces
        paths = "".join(f"{kind}_temp_path {kind};"
                        for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (directory / "nginx.conf").write_text(f"""
            daemon off; master_process off; pid nginx.pid; events {{}}
            http {{
              access_log access.log; {paths} {settings}
              server {{
                listen 127.0.0.1:{port};
                location / {{ proxy_pass {minio.url}; proxy_set_header Host $host; }}
              }}
            }}""")
        return [program, "-e", "stderr", "-p", directory, "-c", directory / "nginx.conf"]
    return serving(command, directory / "nginx.log")
