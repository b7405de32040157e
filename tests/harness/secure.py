"""Nodes with TLS and authentication, and their clients. Third-party keys and tokens come from openssl(1)."""

import base64
import json
import ssl
import subprocess
import time

from .case import Case, wait_until
from .http import Http, NotSent
from .node import Node, cairn


def openssl(*arguments, data=b""):
    return subprocess.run(["openssl", *map(str, arguments)], input=data, capture_output=True, check=True).stdout


def b64(data):
    data = json.dumps(data).encode() if isinstance(data, dict) else data
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


class Certs:
    """A directory of `cairn certs`, with a certificate for the client `admin`."""

    def __init__(self, directory):
        self.dir = directory
        self.run("certs", "init")
        self.run("certs", "client", "admin")

    def run(self, *words):
        done = cairn(*words, "--dir", self.dir)
        assert done.returncode == 0, done
        return done.stdout.decode().strip()

    def token(self, subject, *flags):
        return self.run("tokens", "create", "--subject", subject, *flags)

    def add_to_policy(self, *lines):
        with open(self.dir / "policy.csv", "a") as policy:
            policy.write("".join(line + "\n" for line in lines))

    def issue(self, name, alternative_names, days=1):
        """A certificate of this CA that `cairn certs` would not make. With days=0, it has expired already."""
        request = openssl("req", "-new", "-newkey", "ed25519", "-noenc", "-keyout", self.dir / f"{name}.key",
                          "-subj", f"/CN={name}", "-addext", f"subjectAltName={alternative_names}")
        openssl("x509", "-req", "-CA", self.dir / "ca.crt", "-CAkey", self.dir / "ca.key", "-days", days,
                "-copy_extensions", "copy", "-out", self.dir / f"{name}.crt", data=request)

    def context(self, name=None):
        """Trusts this CA. `name` may be a path, for a certificate from elsewhere."""
        context = ssl.create_default_context(cafile=self.dir / "ca.crt")
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        if name:
            context.load_cert_chain(self.dir / f"{name}.crt", self.dir / f"{name}.key")
        return context


class Issuer:
    """Signs tokens as an identity provider would."""

    def __init__(self, path, algorithm, bits=2048):
        self.path, self.algorithm = path, algorithm
        openssl("genpkey", "-out", path, "-algorithm", *{
            "RS256": ["RSA", "-pkeyopt", f"rsa_keygen_bits:{bits}"], "EdDSA": ["ED25519"],
            "ES256": ["EC", "-pkeyopt", "ec_paramgen_curve:P-256"]}[algorithm])
        der = openssl("pkey", "-in", path, "-pubout", "-outform", "DER")
        self.jwk = {"kid": path.name, **{
            "RS256": {"kty": "RSA", "n": b64(der[-5 - bits // 8:-5]), "e": "AQAB"},
            "ES256": {"kty": "EC", "crv": "P-256", "x": b64(der[-64:-32]), "y": b64(der[-32:])},
            "EdDSA": {"kty": "OKP", "crv": "Ed25519", "x": b64(der[-32:])}}[algorithm]}

    def token(self, header=None, payload=None, **changes):
        """A claim that is None is left out."""
        claims = {"sub": "admin", "iss": "cairn", "aud": "cairn", "exp": time.time() + 600, **changes}
        text = b64({"alg": self.algorithm, "kid": self.path.name, **(header or {})}) + "." + b64(
            payload or {name: value for name, value in claims.items() if value is not None})
        message = self.path.with_suffix(".message")
        message.write_text(text)
        signature = openssl("pkeyutl", "-sign", "-rawin", "-inkey", self.path, "-in", message)
        if self.algorithm == "ES256":  # from DER
            r, s = signature[4:4 + signature[3]], signature[6 + signature[3]:]
            signature = b"".join(int.from_bytes(number).to_bytes(32) for number in (r, s))
        return text + "." + b64(signature)


class Https(Http):
    def __init__(self, address, context, timeout_s=30):
        super().__init__(address, timeout_s)
        self.context = context

    def connect(self):
        if self.socket is not None:
            return
        super().connect()
        try:
            self.socket = self.context.wrap_socket(self.socket, server_hostname=self.address[0])
        except OSError as error:
            self.close()
            raise NotSent(str(error)) from None


class SecureNode(Node):
    def __init__(self, certs, node_id="n1", args=()):
        super().__init__(certs.dir.parent / node_id, node_id,
                         ["--certs-dir", str(certs.dir), "--prefill-bytes", "1MiB", "--log-format", "json", *args])
        self.certs = certs
        certs.run("certs", "node", node_id, "127.0.0.1", "localhost", "--renew")

    def command(self):
        return [word for word in super().command() if word != "--bootstrap"]

    def client(self, timeout_s=30, name="admin"):
        return Https(self.http_address, self.certs.context(name), timeout_s)

    def get(self, target, headers=None, name=None):
        with self.client(name=name) as client:
            return client.get(target, headers)

    def as_admin(self):
        """The flags of `cairn` for this node and the certificate of `admin`."""
        files = self.certs.dir
        return ["--server", self.ports["http"], "--ca", files / "ca.crt", "--cert", files / "admin.crt",
                "--key", files / "admin.key"]

    def wait_refusing(self, files, refusing=True):
        self.wait_metric(f'cairn_security_reload_failing{{files="{files}"}}', refusing)

    def wait_logged(self, **fields):
        wait_until(lambda: any(fields.items() <= json.loads(line).items() for line in self.output().split("\n")[:-1]),
                   60, lambda: f"{fields} in {self.output()}")


class SecureCase(Case):
    def setUp(self):
        super().setUp()
        self.certs = Certs(self.dir / "certs")

    def start(self, *args, node_id="n1"):
        return self.enterContext(SecureNode(self.certs, node_id, args)).start()
