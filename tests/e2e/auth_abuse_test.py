#!/usr/bin/env python3
"""Anonymous clients, subjects with few permissions and stolen tokens get no more than the policy allows."""

import json

from harness.case import main, wait_until
from harness.node import cairn
from harness.rpc import DATA, END_HEADERS, HEADERS, PING, Raw, api, frame, header_block, prefixed, request
from harness.secure import SecureCase, bearer

RECORDS = "/v1/streams/default/records"
JSON = {"Content-Type": "application/json"}
PERMISSION_DENIED, UNAUTHENTICATED = 7, 16


def call(method, token):
    return header_block(method, ("authorization", f"Bearer {token}"))


class Abuse(SecureCase):
    def raw(self, node):
        return self.enterContext(Raw(node, tls=self.certs.context()))

    def announce(self, node, target, token, size):
        """Sends the head of a POST. Returns the connection and the first status."""
        client = self.enterContext(node.client(name=None))
        client.connect()
        client.socket.sendall(f"POST {target} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\nExpect: "
                              f"100-continue\r\nContent-Type: application/json\r\n"
                              f"Content-Length: {size}\r\n\r\n".encode())
        return client.socket, int(client.socket.recv(9999).split()[1])

    def test_requests_that_were_opened_before_a_revocation_end(self):
        node, token = self.start(), self.certs.token("admin")
        raw = self.raw(node)
        methods = {1: "/cairn.v1.Cairn/RemoveMember", 3: "/log.v1.Log/ProduceStream",
                   5: "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"}
        for stream, method in methods.items():
            raw.send(frame(HEADERS, END_HEADERS, stream, call(method, token)))
        raw.send(frame(PING, payload=bytes(8)))
        raw.next(PING)
        parked, status = self.announce(node, RECORDS, token, 1)
        self.assertEqual(status, 100)
        (self.dir / "token").write_text(token + "\n")
        self.certs.add_to_policy("r, " + json.loads(self.certs.run("tokens", "show", self.dir / "token"))["jti"])
        self.assertEqual([raw.status() for _ in methods], [UNAUTHENTICATED] * 3)
        parked.sendall(b"1")
        self.assertEqual(parked.recv(9999).split()[1], b"401")

    def test_only_writers_may_send_large_requests(self):
        node, token = self.start(), self.certs.token("nobody")
        raw = self.raw(node)
        raw.send(request(1, call("/cairn.v1.Cairn/Append", token), prefixed(bytes(2**20))[:5], 0) +
                 frame(DATA, 0, 1, bytes(16384)))
        self.assertEqual(raw.status(), PERMISSION_DENIED)
        node.wait_logged(audit="refused", protocol="grpc", subject="nobody")
        for target in ("/v1/append", "/v1/bulk"):
            self.assertEqual(self.announce(node, target, token, 2**20)[1], 403)

    def test_strangers_that_watch_the_health_make_room(self):
        node, token = self.start("--max-connections", "16"), self.certs.token("admin")
        reader = self.raw(node)
        reader.send(request(1, call("/cairn.v1.Cairn/Tail", token), prefixed(b"")))
        reader.next(DATA)
        strangers = []
        for _ in range(13):
            strangers.append(self.raw(node))
            strangers[-1].send(request(1, header_block("/grpc.health.v1.Health/Watch"), prefixed(b"")))
            strangers[-1].next(DATA)
        node.wait_metric("cairn_grpc_connections", lambda count: count <= 12)
        with node.client() as client:
            self.assertEqual(client.request("POST", RECORDS, JSON, b"1").status, 201)
        self.assertTrue(reader.next(DATA))

    def test_a_revocation_that_would_do_nothing_is_refused_and_explained(self):
        node, files = self.start(), self.certs.dir
        good = (files / "policy.csv").read_text()

        def explained():
            return b"policy.csv" in cairn("--ca", files / "ca.crt", "--cert", files / "admin.crt", "--key",
                                          files / "admin.key", "console", "--node", node.ports["peer"],
                                          "-c", "explain", "-o", "json").stdout
        for line in ("r, 5f0c# stolen", "r, 5f0c stolen", "r, 5f0c\u00a0", "r, admin"):
            (files / "policy.csv").write_bytes(f"{good}{line}\n".encode())
            self.assertEqual(cairn("auth", "can", "admin", "admin", "--dir", files).returncode, 2, line)
        wait_until(explained, 30, "the problem")
        (files / "policy.csv").write_text(good)
        wait_until(lambda: not explained(), 30, "its end")

    def test_log_levels_do_not_switch_the_audit_log_off(self):
        node = self.start("--log-level", "off")
        node.get(RECORDS)
        node.wait_logged(audit="refused", protocol="http")
        self.raw(node).send(request(1, call("/cairn.v1.Cairn/RemoveMember", self.certs.token("admin")),
                                    prefixed(api.RemoveMemberRequest(id="victim").SerializeToString())))
        wait_until(lambda: "victim" in node.output(), 30, node.output)

    def test_keys_and_producers_belong_to_their_subject(self):
        self.certs.add_to_policy("p, eve, default, append")
        node, admin, eve = self.start(), self.certs.token("admin"), self.certs.token("eve")
        client = self.enterContext(node.client(name=None))

        def offset(token, headers):
            return client.request("POST", RECORDS, {**JSON, **bearer(token), **headers}, b"1").json().get("offset")
        self.assertEqual([offset(who, {"Idempotency-Key": "k"}) for who in (admin, eve, admin)], [0, 1, 0])
        producer = {"Cairn-Producer-Id": "billing", "Cairn-Producer-Seq": "0"}
        self.assertEqual(offset(eve, {**producer, "Cairn-Producer-Epoch": str(2**63 - 1)}), 2)
        self.assertEqual(offset(admin, {**producer, "Cairn-Producer-Epoch": "0"}), 3)
        raw, again = self.raw(node), api.AppendRequest(idempotency_key="k", records=[{"value": b"1"}])
        raw.send(request(1, call("/cairn.v1.Cairn/Append", eve), prefixed(again.SerializeToString())))
        self.assertEqual(api.AppendResponse.FromString(raw.next(DATA)[5:]).offset, 1)


if __name__ == "__main__":
    main()
