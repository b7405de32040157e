#!/usr/bin/env python3
"""Keys from an identity provider's URL, and tokens, key sets and token files as providers and people write them."""

import base64
import json
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

from harness.case import long, main, wait_until
from harness.node import cairn
from harness.provider import Provider, SigningKey
from harness.rpc import RpcCase, grpc
from harness.secure import SecureCase, SecureNode, b64, bearer, openssl

RECORDS = "/v1/streams/default/records"
GROUPS = [str(uuid.UUID(int=number)) for number in range(200)]


class ProviderCase(SecureCase, RpcCase):
    def key(self, name, *kind):
        return SigningKey(self.dir / name, *kind)

    def status(self, node, token):
        return node.get(RECORDS, bearer(token)).status

    def rpc(self, node):
        return self.connect(node, grpc.ssl_channel_credentials((self.certs.dir / "ca.crt").read_bytes()))

    def trust(self, *jwks):
        (self.certs.dir / "jwks.json").write_text(json.dumps({"keys": jwks}))

    def read(self, node, *flags, env=None):
        return cairn("read", "--server", node.ports["http"], "--ca", self.certs.dir / "ca.crt", *flags, env=env)


class FetchedKeys(ProviderCase):
    def setUp(self):
        super().setUp()
        self.provider = self.enterContext(Provider(self.dir))
        self.old, self.new = self.key("old"), self.key("new")
        self.provider.publish(self.old.jwk)

    def follow(self, url=None):
        return self.start("--auth-jwks", url or self.provider.url, "--auth-jwks-ca", str(self.provider.ca.cert))

    def wait_accepted(self, node, token):
        wait_until(lambda: self.status(node, token) == 200, 60, node.output)

    def test_the_first_token_after_a_rotation_works_and_the_removed_key_does_not(self):
        node, old, third = self.follow(), self.old.token(), self.key("third")
        self.wait_accepted(node, old)
        self.provider.publish(self.new.jwk)
        with node.client(name=None) as client:
            body = b'"%s"' % (b"x" * 200_000)  # arrives while the request waits
            answer = client.request("POST", RECORDS, {**bearer(self.new.token()), "Content-Type": "text/plain"}, body)
            self.assertEqual(answer.status, 201)
        self.assertEqual({self.status(node, old) for _ in range(5)}, {401})
        self.provider.publish(third.jwk)
        self.assertEqual(self.rpc(node).append(body, metadata=[("authorization", "Bearer " + third.token())]).offset, 1)

    def test_others_are_served_while_a_request_waits_for_the_provider(self):
        node, old, new = self.follow(), self.old.token(), self.new.token()
        self.wait_accepted(node, old)
        before = len(self.provider.fetches)
        self.provider.may_answer.clear()
        with ThreadPoolExecutor(4) as pool:
            waiting = [pool.submit(self.status, node, new) for _ in range(4)]
            wait_until(lambda: len(self.provider.fetches) > before, 30, node.output)
            self.assertEqual(self.status(node, old), 200)
            self.assertEqual([one.result() for one in waiting], [401] * 4)  # the provider never answers
        self.assertEqual(node.stop(), 0)

    def test_tokens_of_a_removed_key_lock_out_nobody_at_their_address(self):
        node, removed = self.follow(), self.new.token()
        self.wait_accepted(node, self.old.token())
        with node.client(name=None) as client:
            self.assertEqual({client.get(RECORDS, bearer(removed)).status for _ in range(120)}, {401})

    def test_unknown_key_ids_cause_few_fetches(self):
        began = time.monotonic()
        node, token = self.follow(), self.old.token()
        self.wait_accepted(node, token)
        with node.client(name=None) as client:
            for number in range(45):
                unknown = b64({"alg": "ES256", "kid": str(number)}) + token[token.index("."):]
                self.assertEqual(client.get(RECORDS, bearer(unknown)).status, 401)
        self.assertLessEqual(len(self.provider.fetches), 4 + (time.monotonic() - began) / 5)

    @long
    def test_bad_answers_replace_nothing_and_a_removed_key_stops_working_by_itself(self):
        self.provider.publish(self.old.jwk, max_age=1)
        node, old = self.follow(), self.old.token()
        self.wait_accepted(node, old)
        good, weak = self.provider.answer, self.key("weak", "RSA", 1024)
        for answer, cause in (((200, {}, b'{"keys":[]}'), "no key is for"),
                              ((200, {}, b"<html>Sign in</html>"), "not valid JSON"),
                              ((302, {"Location": self.provider.url.replace("https", "http")}, b""), "not HTTPS"),
                              ((500, {}, json.dumps({"keys": [self.new.jwk]}).encode()), "status 500")):
            self.provider.answer = answer
            wait_until(lambda cause=cause: cause in node.output(), 60, node.output)
            self.assertEqual(self.status(node, old), 200)
            self.provider.answer = good
            node.wait_metric('cairn_security_reload_failing{files="keys"}', 0)
        self.provider.publish(weak.jwk, {"kty": "oct", "k": "AA"}, self.new.jwk)
        wait_until(lambda: self.status(node, old) == 401, 60, node.output)
        self.assertEqual([self.status(node, key.token()) for key in (self.new, weak)], [200, 401])

    def test_the_keys_outlast_a_restart_during_an_outage_but_not_a_change_of_the_url(self):
        node, token = self.follow(self.provider.url.replace("keys", "moved")), self.old.token()
        self.wait_accepted(node, token)
        self.provider.answer = 503, {}, b""
        node.kill()
        self.assertEqual(self.status(node.start(), token), 200)
        node.kill()
        node = self.follow()
        refused = node.get(RECORDS, bearer(token))
        self.assertEqual((refused.status, "retry-after" in refused.headers), (503, True))
        self.assertEqual(node.get(RECORDS, name="admin").status, 200)
        self.provider.publish(self.old.jwk)
        self.wait_accepted(node, token)

    def test_the_provider_needs_https_and_a_trusted_certificate(self):
        node = self.start("--auth-jwks", self.provider.url)
        wait_until(lambda: "--auth-jwks-ca" in node.output(), 60, node.output)
        self.assertEqual((self.status(node, self.old.token()), self.provider.fetches), (503, []))
        node.kill()
        node.env["SSL_CERT_FILE"] = str(self.provider.ca.cert)
        self.wait_accepted(node.start(), self.old.token())
        for args, named in ((["--auth-jwks", self.provider.url.replace("https", "http")], "https://"),
                            (["--auth-jwks", self.provider.url, "--auth-jwks-ca", str(self.dir / "none")], "/none")):
            with SecureNode(self.certs, "n2", args) as other:
                self.assertEqual(other.spawn().wait(60), 2)
                self.assertIn(named, other.output())


class ProvidersTokens(ProviderCase):
    def test_algorithms_and_forms_of_keys(self):
        rsa = self.key("rsa", "RSA")
        others = [self.key(kind, kind) for kind in ("ES384", "ES512", "Ed25519", "Ed448")]
        der = openssl("req", "-x509", "-key", rsa.path, "-subj", "/CN=x", "-outform", "DER")
        x5c = [base64.b64encode(der).decode()]
        padded = base64.b64encode(b"\0" + base64.urlsafe_b64decode(rsa.jwk["n"] + "==")).decode()
        self.trust({**rsa.jwk, "use": "sig", "x5c": x5c, "x5t": "x", "issuer": "https://login.example/{tenantid}/v2.0"},
                   {**rsa.jwk, "kid": "enc", "use": "enc", "alg": "RSA-OAEP"}, {"kty": "AKP", "pub": "AA"},
                   {**rsa.jwk, "kid": "wrap", "key_ops": ["wrapKey"]}, {**rsa.jwk, "kid": "fixed", "alg": "RS256"},
                   {**rsa.jwk, "kid": "padded", "n": padded}, {"kty": "RSA", "kid": "x5c", "x5c": x5c},
                   {"kty": "EC", "crv": "P-384", "x": "damaged"}, *(key.jwk for key in others),
                   *({**others[0].jwk, "kid": str(number)} for number in range(40)))
        node = self.start()
        for header, status in (*(({"alg": f"{kind}S{size}"}, 200) for kind in "RP" for size in (256, 384, 512)),
                               ({"typ": "at+jwt", "x5t": "x"}, 200), ({"kid": "padded"}, 200), ({"kid": "x5c"}, 200),
                               ({"kid": "fixed"}, 200), ({"kid": "fixed", "alg": "PS256"}, 401), ({"kid": "enc"}, 401),
                               ({"kid": "wrap"}, 401)):
            self.assertEqual(self.status(node, rsa.token(header)), status, header)
        for key in others:
            self.assertEqual(self.status(node, key.token()), 200, key.kind)
        self.assertEqual(self.status(node, others[3].token({"alg": "EdDSA"})), 200)
        self.assertEqual(self.status(node, others[0].token({"alg": "ES256"})), 401)

    def test_claims(self):
        key = self.key("key")
        subjects = ("auth0|5f7c8ec7", "system:serviceaccount:default:app", "108204268033311374519")
        self.trust(key.jwk)
        self.certs.add_to_policy(*(f"p, {subject}, **, read" for subject in subjects), "r, AbC-d_12")
        node, issuer = self.start("--auth-issuer", "https://accounts.google.com"), "https://accounts.google.com"
        for claims, status in (*(({"sub": subject}, 200) for subject in subjects), ({"iss": issuer[8:]}, 200),
                               ({"aud": ["account", "cairn"]}, 200), ({"uti": "other"}, 200),
                               ({"uti": "AbC-d_12"}, 401),
                               ({"aud": None, "token_use": "access", "client_id": "cairn"}, 200),
                               ({"aud": "other", "token_use": "access", "client_id": "cairn"}, 401),
                               ({"aud": None, "client_id": "cairn"}, 401)):
            self.assertEqual(self.status(node, key.token(**{"iss": issuer, **claims})), status, claims)
        self.assertIn(f"'{issuer}/'", node.get(RECORDS, bearer(key.token(iss=issuer + "/"))).json()["detail"])

    def test_a_token_with_200_groups_works_everywhere(self):
        key = self.key("key", "RSA")
        self.trust(key.jwk)
        node, token = self.start(), key.token(groups=GROUPS, roles=GROUPS[:50])
        self.assertGreater(len(token), 13_000)
        self.assertEqual(self.status(node, token), 200)
        self.assertEqual(self.rpc(node).append(b"1", metadata=[("authorization", "Bearer " + token)]).offset, 0)
        self.assertEqual(self.read(node, env={"CAIRN_TOKEN": token}).returncode, 0)

    def test_key_and_token_files_as_people_save_them(self):
        token, path, jwks = self.certs.token("admin"), self.dir / "token", self.certs.dir / "jwks.json"
        keys = jwks.read_text()
        jwks.write_bytes(keys.replace("\n", "\r\n").encode("utf-16"))
        node = self.start()
        for saved in (f"\ufeff{token}\r\n".encode(), f"{token}\r\n".encode("utf-16"), token.encode("utf-16-be"),
                      f"\n  Bearer {token}\t\n\n".encode(), f"authorization: bearer {token}".encode(),
                      f'"{token}"\n'.encode()):
            path.write_bytes(saved)
            self.assertEqual(self.read(node, "--token-file", path).returncode, 0, saved[:30])
            self.assertEqual(json.loads(self.certs.run("tokens", "show", path))["sub"], "admin")
        for saved, cause in ((json.dumps({"access_token": token}), "JSON"), (" \r\n", "empty"),
                             (f"{token[:76]}\n{token[76:]}", "more than one line")):
            path.write_text(saved)
            said = self.read(node, "--token-file", path).stderr.decode()
            self.assertIn(cause, said)
            self.assertNotIn(token[-20:], said)
        path.write_text(token)
        for saved, cause in (("", "nothing"), (keys[:-5], "not valid JSON"),
                             ('{"jwks_uri":"https://a/k"}', "https://a/k"),
                             ((self.certs.dir / "ca.crt").read_text(), "PEM")):
            jwks.write_text(saved)
            self.assertIn(cause, cairn("tokens", "show", path, "--dir", self.certs.dir).stderr.decode())


if __name__ == "__main__":
    main()
