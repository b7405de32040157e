"""Tokens, the policy and the audit log, over HTTPS."""

import base64
import hmac
import itertools
import json
import random
import re
import time

from harness.case import main, wait_until
from harness.node import cairn
from harness.secure import Issuer, SecureCase, SecureNode, b64, bearer, openssl
from harness.streams import Streams, path

RECORDS = "/v1/streams/default/records"
TEXT = {"Content-Type": "text/plain"}


def id_of(token):
    return json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))["jti"]


class Tokens(SecureCase):
    def trust(self, *issuers):
        (self.certs.dir / "jwks.json").write_text(json.dumps({"keys": [issuer.jwk for issuer in issuers]}))

    def test_only_genuine_and_current_tokens_pass(self):
        rsa, ec, ed = issuers = [Issuer(self.dir / name, name) for name in ("RS256", "ES256", "EdDSA")]
        self.trust(*issuers)
        node = self.start("--log-level", "debug")
        good = [issuer.token() for issuer in issuers] + [ed.token(aud=["other", "cairn"], nbf=time.time() + 20)]
        for token in good:
            self.assertEqual(node.get(RECORDS, bearer(token)).status, 200)
        attacker = Issuer(self.dir / "attacker", "EdDSA")
        claims = ed.token(jti="other").split(".")[1]
        confused = b64({"alg": "HS256", "kid": "RS256"}) + "." + claims
        public = openssl("pkey", "-in", rsa.path, "-pubout")
        bad = {
            "garbage": "not-a-token-at-all", "none": b64({"alg": "none"}) + f".{claims}.",
            "HS256 with the public key": confused + "." + b64(hmac.digest(public, confused.encode(), "sha256")),
            "another algorithm": ec.token({"alg": "RS256"}), "padding": good[2] + "==",
            "zero signature": good[1].rsplit(".", 1)[0] + "." + b64(bytes(64)),
            "issuer": ed.token(iss="x"), "no issuer": ed.token(iss=None), "audience": ed.token(aud=["x"]),
            "no audience": ed.token(aud=None), "expired": ed.token(exp=time.time() - 2), "no exp": ed.token(exp=None),
            "huge exp": ed.token(exp=1e300), "early": ed.token(nbf=time.time() + 300), "no subject": ed.token(sub=None),
            "NUL": ed.token(sub="admin\0"), "crit": ed.token({"crit": ["x"]}), "kid": ed.token({"kid": "../../x"}),
            "own key": attacker.token({"kid": "EdDSA", "jwk": attacker.jwk, "jku": "https://127.0.0.1/keys"}),
            "two subjects": ed.token(payload=b'{"sub":"admin","sub":"x","iss":"cairn","aud":"cairn","exp":9e9}'),
            **{f"changed claims {i}": re.sub(r"\..*\.", f".{claims}.", token) for i, token in enumerate(good)}}
        said = ""
        for name, token in bad.items():
            answer = node.get(RECORDS, bearer(token), name="admin")  # a valid certificate does not help
            self.assertEqual((answer.status, answer.json().get("code")), (401, "unauthenticated"), name)
            self.assertIn("invalid_token", answer.headers["www-authenticate"])
            said += answer.body.decode()
        for status, target, headers in (
                (401, f"{RECORDS}?access_token={good[0]}", None), (404, f"/nothing?access_token={good[0]}", None),
                (401, RECORDS, {"Authorization": good[0]}), (401, RECORDS, {"Authorization": "Bearer"}),
                (400, RECORDS, {**bearer(good[0]), "authorization": "Bearer x"}),
                (401, RECORDS, bearer("x" * 12_000)), (431, RECORDS, bearer("x" * 33_000))):
            answer = node.get(target, headers)
            self.assertEqual(answer.status, status, headers)
            said += answer.body.decode()
        self.assertEqual(node.stop(), 0)
        for token in good + list(bad.values()):
            self.assertNotIn(token[-30:], said + node.output())

    def test_guessing_is_slowed_down_but_known_tokens_pass(self):
        node, token = self.start(), self.certs.token("admin")
        with node.client(name=None) as client:
            self.assertEqual(client.get(RECORDS, bearer(token)).status, 200)
            answers = [client.get(RECORDS, bearer(f"{token}{i}")) for i in range(200)]
            self.assertEqual({(one.status, "retry-after" in one.headers) for one in answers},
                             {(401, False), (429, True)})
            self.assertEqual(client.get(RECORDS, bearer(token)).status, 200)
        node.wait_metric("cairn_auth_refusals_total", 200)
        self.assertLess(node.output().count('"audit"'), 20)

    def test_repeated_credentials_do_not_stand_in_for_the_next_ones(self):
        self.certs.run("certs", "client", "guest")
        node, admin, guest = self.start(), self.certs.token("admin"), self.certs.token("guest")
        self.assertEqual(len(admin), len(guest))
        changed = admin[:-2] + ("B" if admin[-2] == "A" else "A") + admin[-1]
        with node.client(name=None) as client:
            for token, status in ((admin, 200), (changed, 401), (admin[:-1], 401), (guest, 403), (admin, 200)):
                self.assertEqual([client.get(RECORDS, bearer(token)).status for _ in range(3)], [status] * 3)
        self.assertEqual([node.get(RECORDS, name=name).status for name in ("admin", "admin", "guest")], [200, 200, 403])

    def test_keys_rotate_and_a_weak_key_is_refused(self):
        node, old, new = self.start(), self.certs.token("admin"), Issuer(self.dir / "new", "ES256")
        self.trust(Issuer(self.dir / "weak", "RS256", bits=1024))
        node.wait_refusing("keys")
        self.assertEqual(node.get(RECORDS, bearer(old)).status, 200)
        self.trust(new)
        wait_until(lambda: node.get(RECORDS, bearer(old)).status == 401, 60, "the old key is dropped")
        self.assertEqual(node.get(RECORDS, bearer(new.token())).status, 200)

    def test_unusable_keys_are_skipped_with_a_warning(self):
        good, weak = Issuer(self.dir / "good", "EdDSA"), Issuer(self.dir / "weak", "RS256", bits=1024)
        unusable = [weak.jwk, {**good.jwk, "kid": "cut", "x": "AA"}, {**good.jwk, "kid": "private", "d": "AA"},
                    {"kid": "shared", "kty": "oct", "k": "AA"}, {"kid": "new", "kty": "AKP"}]
        (self.certs.dir / "jwks.json").write_text(json.dumps({"keys": [None, *unusable, good.jwk]}))
        node = self.start()
        tokens = good.token(), weak.token(), good.token({"kid": "private"})
        self.assertEqual([node.get(RECORDS, bearer(token)).status for token in tokens], [200, 401, 401])
        wait_until(lambda: node.output().count("skipping key") == 6, 60, node.output)
        self.assertRegex(node.output(), "warning.*key 'weak'.*2048")

    def test_open_responses_end_with_their_permission(self):
        self.certs.add_to_policy("p, reader, *, read")
        node = self.start()
        tokens = [self.certs.token(*words) for words in
                  (["admin"], ["admin"], ["reader"], ["admin", "--expires", "4s"])]
        stays, *others = clients = [self.enterContext(node.client(10, None)) for _ in tokens]
        for client, token in zip(clients, tokens):
            self.assertEqual(client.stream(RECORDS, {**bearer(token), "Accept": "text/event-stream"})[0], 200)
        self.certs.add_to_policy(f"r, {id_of(tokens[1])}", "p, reader, default, read, deny")
        self.assertEqual(node.get(RECORDS + "?wait_ms=20000", bearer(tokens[2])).status, 403)
        for client in others:
            while client.socket.recv(4096):
                pass
        with node.client() as client:
            self.assertEqual(client.request("POST", RECORDS, TEXT, b"later").status, 201)
        wait_until(lambda: b"later" in stays.socket.recv(4096), 60, "the first reader continues")


class Policy(SecureCase):
    def test_every_route_needs_the_permission_that_openapi_names(self):
        actions = ["append", "read", "manage", "observe", "admin"]
        self.certs.add_to_policy(*(f"p, only-{action}, **, {action}" for action in actions))
        tokens = {action: bearer(self.certs.token(f"only-{action}")) for action in actions}
        client = self.enterContext(self.start().client(name=None))
        for pattern, operations in client.get("/openapi.json").json()["paths"].items():
            # The unknown parameter stops a permitted request before it does anything.
            target = re.sub(r"\{\w+\}", "1", pattern.replace("{stream}", "default")) + "?unknown=1"
            for method in operations.keys() - {"parameters"}:
                security = operations[method].get("security", [{"token": []}])
                answer = client.request(method.upper(), target)
                self.assertEqual((answer.status == 401, "www-authenticate" in answer.headers), (bool(security),) * 2,
                                 (method, pattern))
                passed = [one for one in actions if client.request(method.upper(), target, tokens[one]).status != 403]
                ways = [set(way["token"]) for way in security if "token" in way] or [set()]
                self.assertEqual(passed, [one for one in actions if any(way <= {one} for way in ways)],
                                 (method, pattern))

    def test_refusals_store_nothing_reveal_nothing_and_are_audited(self):
        self.certs.add_to_policy("p, a, team-a, consume", "p, a, team-a/**, read", "p, a, team-a/pay, read, deny")
        node, token = self.start(), self.certs.token("a")
        with node.client(name=None) as client:
            refused = client.request("POST", RECORDS, {**bearer(token), **TEXT}, b"x").json()
        facts = {"subject": "a", "action": "append", "stream": "default"}
        self.assertLessEqual({"status": 403, "outcome": "rejected", **facts}.items(), refused.items())
        node.wait_logged(audit="refused", token_id=id_of(token), client="127.0.0.1", **facts)
        for name, status in {"team-a": 404, "team-a%2Fx%2Fy": 404, "team-ab": 403, "Team-a": 403, "team-a%2Fpay": 403,
                             "team-a%2f%70ay": 403, "team-a%2Fx%2F..%2Fpay": 400, "team-a%2Fpay%2F": 400}.items():
            self.assertEqual(node.get(f"/v1/streams/{name}", bearer(token)).status, status, name)
        for headers in (None, bearer(token)):
            there, absent = (node.get(f"/v1/streams/{name}", headers) for name in ("default", "missing"))
            self.assertEqual((there.status, there.headers.keys(), len(there.body)),
                             (absent.status, absent.headers.keys(), len(absent.body)))
        self.assertEqual(node.get("/v1/streams", bearer(token)).json()["streams"], [])
        self.assertEqual([one["next_offset"] for one in node.get("/v1/streams", name="admin").json()["streams"]], [0])
        with node.client() as client:
            client.request("DELETE", "/v1/cluster/members/n9")
        node.wait_logged(audit="allowed", subject="admin", request="DELETE /v1/cluster/members/n9")

    def test_requests_for_several_streams_are_checked_for_each(self):
        self.certs.add_to_policy(*(f"p, a, a/**, {action}" for action in ("append", "read", "manage")),
                                 "p, a, a/secret/*, read, deny", "p, a, seen, read")
        node, token = self.start(), bearer(self.certs.token("a"))
        api, one = Streams(node), {"stream": "a/open/1", "records": [{"value": 1}]}
        api.append_many({"a/secret/1": [1], "b/1": [1]})
        for other, status in (({**one, "stream": "seen"}, 403),
                              ({"stream": "a/secret/1", "expected_offset": 1, "records": []}, 403),
                              ({"stream": "seen", "expected_offset": 0, "records": []}, 201)):
            api.call("POST", "/v1/append", {"appends": [one, other]}, status, **token)
        self.assertEqual(api.values("a/open/1"), [1])
        for prefix, status in {"": 403, "a": 403, "a/": 403, "a/open/": 200, "seen~": 200, "a/secret/1~": 403}.items():
            api.get(f"/v1/log/records?prefix={prefix}", status, **token)
            api.get(f"/v1/log/last?prefix={prefix}", status, **token)
        self.assertEqual([s["stream"] for s in api.get("/v1/streams", **token)["streams"]], ["a/open/1"])
        self.assertEqual(api.get("/v1/streams?delimiter=/&prefix=a/", **token)["groups"], ["a/open/"])
        for prefix, status in {"": 403, "a/": 200}.items():
            api.call("PUT", "/v1/defaults", {"prefix": prefix, "settings": {"retention_ms": 1}}, status, **token)
        for stream, status in {"a/secret/1": 403, "a/open/1": 200}.items():
            api.call("PUT", path(stream, "/cursors/c"), {"offset": 0}, status, **token)
        api.call("PUT", "/v1/limits", {"streams_max": 1}, 403, **token)

    def test_an_invalid_policy_is_refused_and_the_old_one_stays(self):
        node = self.start()
        (self.certs.dir / "policy.csv").write_text("p, admin, **, read, deny\np, admin, **, fly\n")
        node.wait_refusing("policy")
        self.assertEqual(node.get(RECORDS, name="admin").status, 200)
        with SecureNode(self.certs, "n2") as other:
            self.assertEqual(other.spawn().wait(60), 2)
            self.assertIn("policy.csv: line 2", other.output())

    def can(self, policy, *question):
        """The exit code of `cairn auth can`, and the line that it names."""
        (self.dir / "p.csv").write_text(policy)
        done = cairn("auth", "can", "--policy", self.dir / "p.csv", *question)
        line = re.search(rb"p\.csv:(?: line )?(\d+)", done.stdout + done.stderr)
        return done.returncode, line and int(line[1])

    def test_auth_can_names_the_line(self):
        policy = "g, a, b\r\ng, b, c\ng, c, a\n\np, c, x/*, produce\np, b, x/no, append, deny\np, b, *, observe"
        for question, answer in {"a append x/y": (0, 5), "a append x/no": (1, 6), "a append x/y/z": (1, None),
                                 "a read x/y": (1, None), "d append x/y": (1, None), "a observe": (0, 7)}.items():
            self.assertEqual(self.can(policy, *question.split()), answer, question)
        for line in ("p, a, x", "p, a, x, read,, deny", "p, a, x, read, Deny", "p, a*, x, read", "p, a, x/, read",
                     "q, a", "p, a, ***, read", "p, a, x/*, admin", "g, a,", "r, 17 # lost"):
            self.assertEqual(self.can("# first\n" + line, "a", "admin"), (2, 2), line)

    def test_a_prefix_is_allowed_when_all_its_names_are(self):
        patterns = ["**", "*", "*/**", "a/**", "a**", "a*", "a/*", "a/*/**", "**/a", "*a*/**", "a", "b/**", "*/*"]
        endings = ["".join(letters) for size in range(7) for letters in itertools.product("abz/", repeat=size)]
        chance, answers = random.Random(1), set()

        def matcher(some):
            return re.compile("|".join(one.replace("**", ".{0,}").replace("*", "[^/]*") for one in some)).fullmatch
        for _ in range(60):
            allow, deny = chance.sample(patterns, 3), chance.sample(patterns, chance.randrange(2))
            prefix, allowed, denied = chance.choice(["", "a", "a/", "a/b", "ab/"]), matcher(allow), matcher(deny)
            names = (prefix + ending for ending in endings if "//" not in f"/{prefix}{ending}/")
            expected = all(allowed(name) and not denied(name) for name in names)
            policy = "\n".join([f"p, s, {one}, read" for one in allow] + [f"p, s, {one}, read, deny" for one in deny])
            self.assertEqual(self.can(policy, "s", "read", prefix, "--prefix")[0], 1 - expected, (policy, prefix))
            answers.add(expected)
        self.assertEqual(answers, {False, True})


if __name__ == "__main__":
    main()
