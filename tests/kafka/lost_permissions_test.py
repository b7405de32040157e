#!/usr/bin/env python3
"""What ends and what goes on when a subject loses a permission, and what one tenant cannot do to another."""

import json
import re
import time
from concurrent.futures import ThreadPoolExecutor

from harness.rpc import Client, api, consumers, grpc  # first, because it may start another Python

from harness.access import Access
from harness.case import long, main, wait_until
from harness.kafka.batch import records_of
from harness.kafka.brokers import SecureBroker
from harness.kafka.member import Member
from harness.kafka.transactions import Transactor
from harness.kafka.wire import FETCH, PATIENCE_S, Connection, Error, one, only
from harness.node import cairn
from harness.secure import Issuer, SecureCase, bearer
from harness.streams import Streams
from harness.subscriptions import Subscription

WAIT_MS = 60_000


class Case(SecureCase):
    def begin(self, *args):
        self.issuer = Issuer(self.dir / "issuer", "EdDSA")
        (self.certs.dir / "jwks.json").write_text(json.dumps({"keys": [self.issuer.jwk]}))
        self.certs.add_to_policy("g, ada, team", "g, eve, team", "p, bob, t, read",
                                 *(f"p, team, **, {action}" for action in ("read", "append", "manage")))
        self.node = self.enterContext(SecureBroker(self.certs, ["--long-poll-ms", "60s", *args])).start()
        self.admin, self.kafka = Streams(self.node), self.connect(self.issuer.token())
        self.assertEqual([self.kafka.create(name) for name in "tu"], [Error.NONE] * 2)
        self.kafka.wait_coordinating()

    def connect(self, token):
        kafka = self.enterContext(Connection(self.node.kafka_address, self.certs.context()))
        self.assertEqual(kafka.log_in(token), Error.NONE)
        return kafka


class Tenants(Case):
    def check_waiting_ends(self, token, lines, status, fetch_error, join_error, change=lambda: None):
        def http(*request):
            return Streams(self.node, 2 * PATIENCE_S).call(*request, **bearer(token)).status

        def rpc(method, request):
            try:
                return method(request, 2 * PATIENCE_S, [("authorization", f"Bearer {token}")])
            except grpc.RpcError as error:
                return {"UNAUTHENTICATED": 401, "PERMISSION_DENIED": 403}.get(error.code().name, error)
        Subscription(self.node).create(stream="t")
        client = Client(self.node, grpc.ssl_channel_credentials((self.certs.dir / "ca.crt").read_bytes()))
        self.addCleanup(client.channel.close)
        first = Member(self.kafka, "g")
        self.assertEqual([first.begin_join()().error, first.send_sync()().error], [Error.NONE] * 2)
        join = Member(self.connect(token), "g").begin_join()
        first.wait_rebalancing()
        # The topic that it loses is not the last one that was checked.
        fetch = self.connect(token).send(FETCH, topics=one("t") + one("u"), max_wait_ms=WAIT_MS)
        bystander = self.connect(self.issuer.token(sub="bob")).send(FETCH, topics=one("t"), max_wait_ms=WAIT_MS)
        pool = self.enterContext(ThreadPoolExecutor(8))
        waiting = [pool.submit(*call) for call in (
            (http, "GET", f"/v1/streams/t/records?wait_ms={WAIT_MS}"),
            (http, "GET", f"/v1/log/records?prefix=t&from=latest&wait_ms={WAIT_MS}"),
            (http, "GET", "/v1/stream/t?offset=now&live=long-poll"),
            (http, "POST", "/v1/subscriptions/work/pull", {"wait_ms": WAIT_MS}),
            (rpc, client.cairn.Read, api.ReadRequest(stream="t", wait_ms=WAIT_MS)),
            (rpc, client.cairn.ReadLog, api.ReadLogRequest(prefix="t", latest=True, wait_ms=WAIT_MS)),
            (rpc, client.consumers.Pull, consumers.PullRequest(name="work", options={"wait_ms": WAIT_MS})))]
        # The two pulls may share one wait.
        self.node.wait_metric('cairn_log_waiting_readers{log="default"}', lambda count: count >= len(waiting) + 1)

        self.certs.add_to_policy(*lines)
        change()
        wait_until(lambda: http("GET", "/v1/streams/t") == status, PATIENCE_S, "a refusal")
        self.admin.append("t", "late")
        lost = fetch().topics[0].partitions[0]
        self.assertEqual((lost.error, lost.records), (fetch_error, b""))
        self.assertEqual([request.result() for request in waiting], [status] * len(waiting))
        self.assertEqual(join().error, join_error)
        self.assertEqual([record.value for record in records_of(only(bystander()).records)], [b'"late"'])
        self.assertEqual(Subscription(self.node).one()["attempt"], 1)

    def test_waiting_requests_end_with_a_revocation(self):
        self.begin()
        self.check_waiting_ends(self.issuer.token(sub="ada", jti="lost"), ["r, lost"], 401,
                                Error.NOT_LEADER_OR_FOLLOWER, Error.COORDINATOR_NOT_AVAILABLE)

    def test_waiting_requests_end_with_their_permission(self):
        self.begin()
        self.check_waiting_ends(self.issuer.token(sub="ada"),
                                ["p, ada, t, read, deny", "p, ada, kafka:group/g, read, deny"], 403,
                                Error.TOPIC_AUTHORIZATION_FAILED, Error.GROUP_AUTHORIZATION_FAILED)

    def test_waiting_requests_and_idle_connections_end_with_an_issued_token(self):
        self.begin()
        owner = Access(self.node).wait_usable()
        issued = owner.issue("ada")
        idle = self.connect(issued["token"])
        self.check_waiting_ends(issued["token"], [], 401, Error.NOT_LEADER_OR_FOLLOWER, Error.COORDINATOR_NOT_AVAILABLE,
                                lambda: owner.revoke(issued))
        self.assertTrue(idle.is_closed())

    def test_waiting_requests_end_with_a_rule_of_the_cluster(self):
        self.begin()
        self.check_waiting_ends(
            self.issuer.token(sub="ada"), [], 403, Error.TOPIC_AUTHORIZATION_FAILED, Error.GROUP_AUTHORIZATION_FAILED,
            lambda: Access(self.node).patch("p, team, t, read, deny", "p, team, kafka:group/g, read, deny"))

    @long
    def test_waiting_requests_end_when_their_token_expires(self):
        self.begin()
        self.check_waiting_ends(self.issuer.token(sub="ada", exp=time.time() + 30), [], 401,
                                Error.NOT_LEADER_OR_FOLLOWER, Error.COORDINATOR_NOT_AVAILABLE)

    def check_cursor_of_group(self):
        bob, cursor = bearer(self.issuer.token(sub="bob")), "/v1/streams/t/cursors/a=20b"
        self.admin.append("t", 1)
        self.admin.call("PUT", cursor, {"offset": 0}, 200, **bob)
        self.assertEqual(self.kafka.commit("t", 1, group="a b"), Error.NONE)
        for method, body in (("PUT", {"offset": 0}), ("DELETE", None)):
            refusal = self.admin.call(method, cursor, body, 403, **bob)
            self.assertEqual([refusal[fact] for fact in ("subject", "action", "stream", "outcome")],
                             ["bob", "read", "kafka:group/a=20b", "rejected"])
        self.node.kill()
        self.assertEqual(Streams(self.node.start()).get(cursor + "?consistency=linearizable", **bob)["offset"], 1)

    def test_a_cursor_is_the_groups_from_its_first_commit(self):
        self.begin()
        self.check_cursor_of_group()

    def test_that_holds_before_the_upgrade_is_finished(self):
        self.begin("--max-cluster-version", "7")
        self.check_cursor_of_group()

    def test_the_doctor_names_what_goes_on_without_its_creators_permission(self):
        self.begin("--webhook-allow", "127.0.0.1")
        hook = {"webhook": {"url": self.node.url}, "paused": True}
        Access(self.node).wait_usable().patch("p, *, own/{subject}/**, read", "p, *, own/{subject}/**, manage")
        for subject, name, settings in (("ada", "hook", {"prefix": "t", **hook}), ("ada", "plain", {"stream": "t"}),
                                        ("ada", "letters", {"stream": "u", "dead_letter": "dead"}),
                                        ("ada", "fine", {"stream": "u", **hook}),
                                        ("unnamed", "own", {"prefix": "own/unnamed/", **hook}),
                                        ("eve", "orphan", {"stream": "u", **hook})):
            Subscription(self.node, name, **bearer(self.issuer.token(sub=subject))).create(**settings)
        policy, changed = self.certs.dir / "policy.csv", self.dir / "policy.csv"
        changed.write_text(policy.read_text().replace("g, eve, team",
                                                      "p, ada, t, read, deny\np, ada, dead, append, deny"))
        changed.replace(policy)
        wait_until(lambda: str(self.admin.get("/v1/explain")).count("its creator") >= 3, PATIENCE_S, "three findings")
        said = " ".join(cairn("-s", "%s:%d" % self.node.http_address, "--ca", self.certs.dir / "ca.crt", "doctor",
                              env={"CAIRN_TOKEN": self.issuer.token()}).stdout.decode().split())
        self.assertRegex(said, r"hook [^.]* ada lacks the permission 'read'.* letters [^.]* ada lacks the permission "
                               r"'append'.* orphan [^.]* lacks all permissions")
        self.assertEqual(said.count("its creator"), 3)


class Holdings(Case):
    """The group `shop`, with the member `ci`, has one of everything. `ada` uses the same streams."""

    GRANTS = tuple(f"p, shop, {rest}" for rest in ("kafka:**, append", "kafka:**, read", "t**, append", "t**, manage",
                                                   "t**, read"))

    def setUp(self):
        super().setUp()
        self.begin("--webhook-allow", "127.0.0.1")
        self.owner = Access(self.node).wait_usable()
        self.owner.patch("g, ci, shop", *self.GRANTS)
        self.first, self.second = (self.owner.issue("ci") for _ in range(2))
        self.owner.issue("ada")
        hook, ci = {"webhook": {"url": self.node.url}, "paused": True}, bearer(self.first["token"])
        Subscription(self.node, "hook", **ci).create(stream="t", **hook)
        Subscription(self.node, "work", **ci).create(stream="t")
        Subscription(self.node, "adas", **bearer(self.issuer.token(sub="ada"))).create(stream="t", **hook)
        self.admin.call("PUT", "/v1/log/cursors/place", {"position": 0, "prefix": "t"}, 200, **ci)
        for prefix in "tu":
            self.admin.call("PATCH", "/v1/quotas", {"prefix": prefix, "bytes_max": 10**9}, 200)
        kafka = self.connect(self.first["token"])
        self.assertEqual(kafka.commit("t", 0, group="readers"), Error.NONE)
        producer = Transactor(kafka, "payer")
        self.assertEqual([producer.init(), producer.write("t", b"1")], [Error.NONE] * 2)
        self.consumers = {f"{name} (ci)" for name in ("hook", "work", "place", "readers", "payer")}
        self.tokens = {f"{one['id']} (ci)" for one in (self.first, self.second)}

    def named_by(self, *words, token=None, **options):
        """Runs `cairn`, and returns the entries of its list."""
        done = cairn("-s", self.node.ports["http"], "--ca", self.certs.dir / "ca.crt", *words,
                     env={"CAIRN_TOKEN": token or self.issuer.token()}, **options)
        self.assertEqual(done.returncode, 0, done)
        self.said = done.stderr.decode()
        return set(re.findall(r"^    (.*)", done.stdout.decode() if "show" in words else self.said, re.MULTILINE))

    def test_a_revoked_token_leaves_all_that_its_subject_has(self):
        everything = self.consumers | self.tokens | {*self.GRANTS, "t"}
        self.assertEqual(self.named_by("auth", "show", "shop"), everything)
        self.assertEqual(self.named_by("tokens", "revoke", self.issuer.token(sub="ci", jti="1")), everything)
        self.assertEqual(self.named_by("tokens", "revoke", "--jwt", "2"), {"hook (ci)", "adas (ada)"})
        self.assertEqual(self.named_by("tokens", "revoke", self.first["id"]), everything - {f"{self.first['id']} (ci)"})
        self.assertIn("cairn subscriptions delete", self.said)
        self.assertEqual(self.named_by("--quiet", "tokens", "revoke", self.second["token"]), {"hook (ci)"})
        for wrong in ("", "?subjects=", "?subjects=a,,b", "?subjects=a*", "?subjects=%ff"):
            self.assertRegex(self.owner.call("GET", "/v1/holdings" + wrong, status=400)["detail"], "subjects")

    def test_each_command_that_removes_permissions_names_what_is_left(self):
        self.assertEqual(self.named_by("auth", "grant", "ci", "read", "x"), set())
        self.assertNotIn("hook (ci)", self.named_by("auth", "revoke", "ci", "read", "x"))
        left = self.consumers | self.tokens
        self.assertEqual(self.named_by("auth", "apply", "-", input="\n".join(self.GRANTS).encode()), left)
        self.owner.patch("g, ci, shop")
        self.assertEqual(self.named_by("auth", "deny", "shop", "append,read,manage", "t**"),
                         left | {*self.GRANTS[:2], "t"})
        self.assertEqual(self.named_by("auth", "revoke", "shop", "append,read,manage"), left | {"t"})
        self.assertEqual(self.named_by("auth", "deny", "*", "read", "t"),
                         {"admin", "group:admins", "hook (ci)", "work (ci)", "adas (ada)"})

    def test_the_policy_file_and_an_owners_tokens_outlive_a_deny(self):
        self.assertEqual(self.named_by("auth", "deny", "bob", "read", "u"), {"p, bob, t, read"})
        self.assertLessEqual(self.tokens | {"admin"}, self.named_by("auth", "deny", "admin", "admin"))
        self.assertIn("cannot restrict", self.said)
        own = self.owner.issue("admin")
        self.named_by("tokens", "revoke", own["id"], token=own["token"])
        self.assertIn("cannot be listed", self.said)


if __name__ == "__main__":
    main()
