#!/usr/bin/env python3
"""gRPC has the certificates, tokens and policy of HTTP."""

import socket

from harness.case import main, wait_until
from harness.node import address_of
from harness.rpc import RpcCase, api, grpc, health, log, produced
from harness.secure import SecureCase


class Secure(SecureCase, RpcCase):
    def client(self, node, name=None):
        files = ["ca.crt", f"{name}.key", f"{name}.crt"] if name else ["ca.crt"]
        return self.connect(node, grpc.ssl_channel_credentials(*((self.certs.dir / f).read_bytes() for f in files)))

    def bearer(self, subject):
        return [("authorization", "Bearer " + self.certs.token(subject))]

    def test_every_method_needs_a_subject_and_its_permission(self):
        self.certs.add_to_policy("p, writer, default, append", "p, reader, default, read")
        client = self.client(self.start())
        tokens = {name: self.bearer(name) for name in ("nobody", "writer", "reader")}
        for_all = {"GetServers", "GetCluster", "ListStreams"}
        allowed = {"nobody": set(), "writer": {"Produce", "ProduceStream", "Append", "AppendMany"},
                   "reader": {"Consume", "ConsumeStream", "Read", "Tail", "GetStream", "GetCursors", "SetCursor",
                              "DeleteCursor"}}
        many = api.AppendManyRequest(appends=[{"stream": "default", "records": [{"value": b"1"}]}])
        many = many.SerializeToString()
        for service in (*log.DESCRIPTOR.services_by_name.values(), *api.DESCRIPTOR.services_by_name.values()):
            for method in service.methods:
                call = client.channel.unary_unary(f"/{service.full_name}/{method.name}")
                self.refused("UNAUTHENTICATED", call, b"", 10)
                for name, token in tokens.items():
                    if method.name not in allowed[name] | for_all:
                        self.refused("PERMISSION_DENIED", call, many if method.name == "AppendMany" else b"", 10, token)
        self.refused("UNAUTHENTICATED", client.read, [("authorization", "Bearer a.b.c")])
        self.refused("INVALID_ARGUMENT", client.read, tokens["reader"] * 2)
        self.assertEqual(client.append(b"1", metadata=tokens["writer"]).offset, 0)
        self.assertEqual(client.read(tokens["reader"]).end_offset, 1)
        facts = self.refused("PERMISSION_DENIED", client.read, tokens["reader"], stream="absent")
        self.assertEqual((facts["subject"], facts["action"], facts["stream"]), ("reader", "read", "absent"))
        self.assertEqual([len(client.cairn.ListStreams(api.ListStreamsRequest(), 10, token).streams)
                          for token in tokens.values()], [0, 0, 1])
        self.assertEqual(client.health.Check(health.HealthCheckRequest()).status, health.HealthCheckResponse.SERVING)

    def test_a_certificate_names_the_subject_until_the_policy_denies_it(self):
        node = self.start()
        admin = self.client(node, "admin")
        reader = admin.log.ConsumeStream(log.ConsumeRequest(), 30)
        sent = [bytes([i]) * 1_000_000 for i in range(8)]
        self.assertEqual(len(list(admin.log.ProduceStream(map(produced, sent), 30))), 8)
        self.assertEqual([next(reader).record.value for _ in sent], sent)
        self.certs.add_to_policy("p, admin, default, read, deny")
        self.refused("PERMISSION_DENIED", next, reader)

    def test_the_handshake_refuses_strangers_and_shows_a_renewed_certificate(self):
        node = self.start("--tls-client-certs", "required")
        for stranger in (self.connect(node), self.client(node)):
            self.refused("UNAVAILABLE", stranger.health.Check, health.HealthCheckRequest(), 10)

        def handshake(port):
            context = self.certs.context("admin")
            context.set_alpn_protocols(["h2", "http/1.1"])
            with context.wrap_socket(socket.create_connection(address_of(node.ports, port)),
                                     server_hostname="localhost") as tls:
                return tls.selected_alpn_protocol(), tls.getpeercert()["serialNumber"]
        before = handshake("grpc")
        self.assertEqual((before[0], handshake("http")[0]), ("h2", None))
        self.certs.run("certs", "node", "n1", "localhost", "--renew")
        wait_until(lambda: handshake("grpc") != before, 20, "the new certificate")


if __name__ == "__main__":
    main()
