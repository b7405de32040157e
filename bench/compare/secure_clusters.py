"""Clusters of Cairn and NATS that ask their clients for a token, and use TLS with them and between the nodes."""

from pathlib import Path
from typing import Any

from compare.clusters import HOST, Cairn, Nats, Trouble, nats_request
from harness.http import NotSent, Unknown
from harness.secure import Certs, Https


class Credentials(Certs):
    """A CA, the certificates of three nodes, and a token. Both systems use the same ones."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.admin_token = self.token("admin")
        for node_id in ("n1", "n2", "n3"):
            self.run("certs", "node", node_id, HOST, "localhost")


class SecureCairn(Cairn):
    def __init__(self, program: Path, nodes: int, work: Path, credentials: Credentials) -> None:
        super().__init__(program, nodes, work, ["--certs-dir", str(credentials.dir)])
        self.tls = credentials.context("admin")

    def get(self, index: int, path: str) -> Any:
        try:
            with Https((HOST, self.http[index]), self.tls, 5) as client:
                answer = client.get(path)
        except (NotSent, Unknown) as error:
            raise Trouble(f"GET {path}: {error}") from None
        if answer.status != 200:
            raise Trouble(f"GET {path}: {answer.status} {answer.body[:200]!r}")
        return answer.json()


class SecureNats(Nats):
    def __init__(self, program: Path, nodes: int, work: Path, credentials: Credentials) -> None:
        super().__init__(program, nodes, work)
        self.tls, self.token = credentials.context(), credentials.admin_token
        for config in self.work.glob("*.conf"):
            own = credentials.dir / config.stem
            tls = f'tls {{ cert_file: "{own}.crt", key_file: "{own}.key", ca_file: "{credentials.dir}/ca.crt" }}\n'
            config.write_text(config.read_text().replace("cluster { ", "cluster { " + tls)
                              + f'{tls}authorization {{ token: "{self.token}" }}\n')

    def request(self, port: int, subject: str, body: object, timeout_s: float = 5) -> Any:
        return nats_request(port, subject, body, timeout_s, self.tls, self.token)
