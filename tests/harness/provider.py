"""CAs with intermediates, and an identity provider on loopback. Keys and signatures come from openssl(1)."""

import http.server
import json
import ssl
import threading
import time

from .secure import b64, openssl

CURVES = {"ES256": ("P-256", 32), "ES384": ("P-384", 48), "ES512": ("P-521", 66)}


class Pair:
    """NAME.crt and NAME.key. Without `names` it is a CA, and without `issuer` a root."""

    def __init__(self, directory, name, issuer=None, names=None, key="ec", days=2):
        self.cert, self.key = directory / f"{name}.crt", directory / f"{name}.key"
        kind = ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"] if key == "ec" else [key]
        extensions = ([f"subjectAltName={names}", "extendedKeyUsage=serverAuth,clientAuth"] if names
                      else ["basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign"])
        request = openssl("req", "-new", "-newkey", *kind, "-noenc", "-keyout", self.key, "-subj", f"/CN={name}",
                          *(word for one in extensions for word in ("-addext", one)))
        signer = ["-CA", issuer.cert, "-CAkey", issuer.key] if issuer else ["-key", self.key]
        openssl("x509", "-req", *signer, "-days", days, "-copy_extensions", "copy", "-out", self.cert, data=request)

    def with_chain(self, *issuers):
        self.cert.write_bytes(b"".join(one.cert.read_bytes() for one in (self, *issuers)))
        return self


class SigningKey:
    """`kind` is RSA, Ed25519, Ed448 or an ES algorithm. `jwk` has only what the key type needs."""

    def __init__(self, path, kind="ES256", bits=2048):
        self.path, self.kind = path, kind
        curve, size = CURVES.get(kind, (None, 0))
        openssl("genpkey", "-out", path, "-algorithm", *(
            ["EC", "-pkeyopt", f"ec_paramgen_curve:{curve}"] if curve
            else ["RSA", "-pkeyopt", f"rsa_keygen_bits:{bits}"] if kind == "RSA" else [kind]))
        der = openssl("pkey", "-in", path, "-pubout", "-outform", "DER")
        self.jwk = {"kid": path.name, **(
            {"kty": "EC", "crv": curve, "x": b64(der[-2 * size:-size]), "y": b64(der[-size:])} if curve
            else {"kty": "RSA", "n": b64(der[-5 - bits // 8:-5]), "e": "AQAB"} if kind == "RSA"
            else {"kty": "OKP", "crv": kind, "x": b64(der[12:])})}

    def token(self, header=None, **changes):
        """A claim that is None is left out."""
        claims = {"sub": "admin", "iss": "cairn", "aud": "cairn", "exp": int(time.time()) + 3600, **changes}
        header = {"alg": {"RSA": "RS256"}.get(self.kind, self.kind), "kid": self.path.name, **(header or {})}
        text = b64(header) + "." + b64({name: value for name, value in claims.items() if value is not None})
        message, algorithm = self.path.with_suffix(".message"), header["alg"]
        message.write_text(text)
        options = [] if algorithm.startswith("Ed") else ["-digest", "sha" + algorithm[2:]]
        if algorithm.startswith("PS"):
            options += ["-pkeyopt", "rsa_padding_mode:pss", "-pkeyopt", "rsa_pss_saltlen:digest"]
        signature = openssl("pkeyutl", "-sign", "-rawin", "-inkey", self.path, "-in", message, *options)
        if self.kind in CURVES:  # from DER
            both = signature[3 if signature[1] > 0x80 else 2:]
            numbers = both[2:2 + both[1]], both[4 + both[1]:]
            signature = b"".join(int.from_bytes(one).to_bytes(CURVES[self.kind][1]) for one in numbers)
        return text + "." + b64(signature)


class Provider(http.server.ThreadingHTTPServer):
    """Serves `answer` (status, headers, body) at `url` over HTTPS, and redirects /moved there."""

    def __init__(self, directory):
        super().__init__(("127.0.0.1", 0), ProviderHandler)
        self.ca = Pair(directory, "provider-ca")
        own = Pair(directory, "provider", self.ca, "IP:127.0.0.1")
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(own.cert, own.key)
        self.url = f"https://127.0.0.1:{self.server_port}/keys"
        self.answer, self.fetches = (503, {}, b""), []
        self.may_answer = threading.Event()
        self.may_answer.set()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.may_answer.set()
        self.shutdown()
        self.server_close()

    def finish_request(self, request, client_address):
        with self.context.wrap_socket(request, server_side=True) as secure:
            super().finish_request(secure, client_address)

    def handle_error(self, request, client_address):
        """Nodes refuse handshakes and are killed."""

    def publish(self, *jwks, max_age=None):
        headers = {"Cache-Control": f"public, max-age={max_age}"} if max_age else {}
        self.answer = 200, headers, json.dumps({"keys": jwks}).encode()


class ProviderHandler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.fetches.append(self.path)
        self.server.may_answer.wait()
        status, headers, body = (302, {"Location": "/keys"}, b"") if self.path == "/moved" else self.server.answer
        self.send_response(status)
        for name, value in {"Content-Length": len(body), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass
