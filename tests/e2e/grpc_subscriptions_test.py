#!/usr/bin/env python3
"""Subscriptions, cursors on the log and reads of the log over gRPC, with a generated client at its defaults."""

from harness import mounts, rpc
from harness.case import main
from harness.receiver import Receiver
from harness.rpc import RpcCase, api, consumers, grpc
from harness.secure import SecureCase
from harness.streams import Streams, path
from harness.subscriptions import NEVER_MS, PATIENCE_S, Subscription

MIB = 1024 * 1024
UNKNOWN_FIELD = b"\xf8\x07\x01"  # number 127


class Calls:
    """calls.Pull(name="work") sends a request with these fields."""

    def __init__(self, client, metadata=None):
        self.client, self.metadata = client, metadata

    def __getattr__(self, method):
        of_log = method.endswith("Log")
        module, stub, service = ((api, self.client.cairn, "Cairn") if of_log
                                 else (consumers, self.client.consumers, "Consumers"))
        kind = getattr(module, module.DESCRIPTOR.services_by_name[service].methods_by_name[method].input_type.name)
        return lambda **fields: getattr(stub, method)(kind(**fields), 2 * PATIENCE_S, self.metadata)

    def create(self, name="work", **settings):
        return self.CreateSubscription(name=name, settings={"lease_ms": NEVER_MS, **settings})

    def pull(self, **options):
        return self.Pull(name="work", options=options).leases

    def ack(self, *leases, appends=(), **fields):
        return self.Acknowledge(name="work", acks=[{"lease": one.lease, **fields} for one in leases], appends=appends)


def waiting_pull(client, timeout_s=2 * PATIENCE_S, metadata=None):
    """Returns once the node has the call: it handles the calls of a connection in order."""
    asked = consumers.PullRequest(name="work", options={"wait_ms": 60_000})
    pull = client.channel.unary_stream("/cairn.v1.Consumers/Pull", None, consumers.PullResponse.FromString)
    call = pull(asked.SerializeToString(), timeout_s, metadata)
    Calls(client, metadata).ListSubscriptions(linearizable=True)
    return call


def append_to(stream, *values, **fields):
    return {"stream": stream, "records": [{"value": value} for value in values], **fields}


def entries(page):
    return [(one.stream, one.offset, one.record.value) for one in page.records]


class Webhooks(RpcCase):
    def test_headers_are_sent_and_only_their_names_come_back(self):
        receiver = self.enterContext(Receiver()).start()
        calls = Calls(self.start("--webhook-allow", receiver.host))
        headers = {"fields": [{"name": "X-Token", "value": "t"}]}
        made = calls.create(stream="a", webhook={"url": receiver.url, "headers": headers}).subscription
        for about in (made, calls.GetSubscription(name="work"), *calls.ListSubscriptions().subscriptions):
            self.assertEqual([field.name for field, _ in about.settings.webhook.ListFields()],
                             ["url", "concurrency", "timeout_ms", "header_names"])
        Streams(self.node).append("a", 1)
        self.assertEqual(receiver.wait(1)[0].headers["x-token"], "t")
        self.refused("INVALID_ARGUMENT", calls.UpdateSubscription, name="work",
                     settings={"webhook": {"sealed_headers": b"x"}})
        left = calls.UpdateSubscription(name="work", settings={"webhook": {"headers": {}}}).settings.webhook
        self.assertEqual((left.url, left.header_names), (receiver.url, []))


class Redelivery(RpcCase):
    def test_delay_redrive_and_seek(self):
        calls = Calls(self.start())
        Streams(self.node).append("a", "x" * 100_000)
        calls.create(stream="a", from_position=0, dead_letter="dead")
        calls.ack(*calls.pull(), action="DELAY", delay_ms=0)
        calls.ack(*calls.pull(), action="DEAD")
        Subscription(self.node).wait_for(dead=1)
        self.assertEqual(calls.Redrive(name="work").redriven, 1)
        self.assertEqual(calls.ack(*calls.pull()).lost, [])
        self.refused("INVALID_ARGUMENT", calls.Seek, name="work")
        self.assertEqual(calls.Seek(name="work", options={"from_time_ms": 1}).done, 1)
        self.assertEqual([one.attempt for one in calls.pull()], [1])

    def test_an_answer_that_is_never_taken_uses_no_attempt(self):
        self.start()
        Streams(self.node).append_many({"a": ["x" * 900_000] * 4})
        work = Subscription(self.node).create(stream="a", max_attempts=1)
        asked = consumers.PullRequest(name="work", options={"records": 4}).SerializeToString()
        with rpc.Raw(self.node) as raw:
            raw.send(rpc.request(1, rpc.header_block("/cairn.v1.Consumers/Pull"), rpc.prefixed(asked)))
            self.assertTrue(raw.next(rpc.DATA))
        self.assertEqual(work.one()["attempt"], 1)


class Consumers(RpcCase):
    def setUp(self):
        super().setUp()
        self.client = self.start()
        self.calls = Calls(self.client)

    def test_a_subscription_is_the_same_as_over_http(self):
        calls = self.calls
        made = calls.create(prefix="jobs/", order="NONE", dead_letter="dead")
        self.assertEqual((made.created, made.subscription.settings.max_attempts), (True, 10))
        self.assertFalse(calls.create(prefix="jobs/", order="NONE", dead_letter="dead").created)
        self.assertEqual(self.refused("ALREADY_EXISTS", calls.create, prefix="other/")["outcome"], "rejected")
        changed = calls.UpdateSubscription(name="work", settings={"paused": True, "dead_letter": ""})
        self.assertTrue(changed.settings.paused)
        self.refused("INVALID_ARGUMENT", calls.UpdateSubscription, name="work", settings={"prefix": "other/"})
        about = Subscription(self.node).describe()
        self.assertEqual([about["id"], *(about["settings"][name] for name in ("order", "paused", "dead_letter"))],
                         [calls.GetSubscription(name="work", linearizable=True).id, "none", True, None])
        calls.create("zeta", stream="one")
        first = calls.ListSubscriptions(limit=1)
        second = calls.ListSubscriptions(after=first.next)
        self.assertEqual([[one.name for one in page.subscriptions] for page in (first, second)], [["work"], ["zeta"]])
        self.assertEqual(second.next, "")
        calls.DeleteSubscription(name="work")
        for call in (calls.GetSubscription, calls.DeleteSubscription, calls.Pull, calls.ListPending, calls.Resume):
            self.assertEqual(self.refused("NOT_FOUND", call, name="work")["code"], "subscription-not-found")

    def test_records_are_leased_retried_parked_and_resumed(self):
        calls = self.calls
        self.client.append(b"0", stream="jobs/a")
        receipt = self.client.append({"value": b"\xff", "kind": "VALUE_KIND_BYTES", "key": b"k"}, b"2", stream="jobs/a")
        calls.create(prefix="jobs/")
        [lease] = calls.pull(records=10, worker="w1")
        stored = self.client.read(stream="jobs/a")
        self.assertEqual((lease.stream, lease.stream_id, lease.attempt, list(lease.records)),
                         ("jobs/a", stored.stream_id, 1, list(stored.records)))
        self.assertGreaterEqual(lease.expires_ms, receipt.timestamp_ms + NEVER_MS)
        self.assertEqual([row.worker for row in calls.ListPending(name="work", state="LEASED").rows], ["w1"])
        self.assertEqual(list(calls.pull()), [])
        self.assertEqual(calls.ack(lease, action="EXTEND").lost, [])
        self.assertEqual(calls.ack(lease, action="RETRY", next_offset=1, delay_ms=0).lost, [])
        self.assertEqual(calls.ack(lease).lost, [lease.lease])
        [lease] = calls.pull(wait_ms=60_000)
        self.assertEqual(([one.offset for one in lease.records], lease.attempt), ([1], 2))
        calls.ack(lease, action="DEAD", error="poison")
        [row] = calls.ListPending(name="work", linearizable=True).rows
        self.assertEqual((row.offset, row.state, row.last_error), (1, row.PARKED, "poison"))
        self.assertEqual(list(calls.ListPending(name="work", state="DELAYED").rows), [])
        self.assertEqual(calls.Resume(name="work", options={"stream": "jobs/a", "skip": True}).resumed, 1)
        self.assertEqual(Subscription(self.node).drain(), {"jobs/a": [2]})

    def test_an_ack_and_its_appends_are_stored_together_and_once(self):
        calls = self.calls
        self.client.append(b"0", stream="jobs/a")
        calls.create(prefix="jobs/")
        [lease] = calls.pull()
        facts = self.refused("ABORTED", calls.ack, lease, appends=[append_to("out", b"1", expected_offset=5)])
        self.assertEqual((facts["code"], facts["stream"]), ("expected-offset-missed", "out"))
        self.refused("INVALID_ARGUMENT", calls.ack, lease,
                     appends=[append_to("out", b"1"), append_to("big", b"1", idempotency_key="k")])
        appends = [append_to("out", b"1", idempotency_key="k"), append_to("big", b'"%s"' % (b"x" * 100_000))]
        for replayed in (False, True):
            self.assertEqual([(one.stream, one.offset, one.count, one.replayed)
                              for one in calls.ack(lease, appends=appends).appends],
                             [("out", 0, 1, replayed), ("big", 0, 1, replayed)])
        facts = self.refused("ABORTED", calls.ack, lease, appends=[append_to("out", b"2")])
        self.assertEqual((facts["code"], facts["outcome"]), ("lease-lost", "rejected"))
        self.assertEqual((Streams(self.node).values("out"), calls.GetSubscription(name="work").done), ([1], 1))

    def test_a_waiting_pull_ends_with_a_record_its_call_or_the_node(self):
        calls = self.calls
        calls.create(prefix="jobs/")
        self.assertEqual(list(calls.pull(wait_ms=20)), [])
        waiting_pull(self.client).cancel()
        self.refused("DEADLINE_EXCEEDED", next, waiting_pull(self.client, 0.2))
        waiting = waiting_pull(self.client)
        self.client.append(b"0", stream="jobs/a")
        [lease] = next(waiting).leases  # the earlier pulls would have been served first
        self.assertEqual((lease.stream, lease.attempt), ("jobs/a", 1))
        waiting = waiting_pull(self.client)
        self.assertEqual(self.node.stop(), 0)
        self.assertEqual(self.refused("UNAVAILABLE", next, waiting)["detail"], "the node is stopping")

    def test_a_full_pull_fits_the_limit_of_clients(self):
        streams = [f"jobs/{number:0507}" for number in range(100)]
        value = b'"%s"' % (b"x" * 200)
        self.client.cairn.AppendMany(api.AppendManyRequest(appends=[append_to(one, *[value] * 210) for one in streams]))
        self.calls.create(prefix="jobs/")
        found, sizes = {}, []
        while (got := self.calls.Pull(name="work", options={"leases": 1000, "records": 1000})).leases:
            sizes.append(got.ByteSize())
            for lease in got.leases:
                self.assertEqual(lease.attempt, 1)
                found.setdefault(lease.stream, []).extend(one.offset for one in lease.records)
            self.assertEqual(self.calls.ack(*got.leases).lost, [])
        self.assertEqual(found, {stream: list(range(210)) for stream in streams})
        self.assertTrue(3 * MIB < sizes[0] <= 4 * MIB, sizes)

    def test_bad_requests_are_refused_with_their_cause(self):
        calls = self.calls
        calls.create(prefix="jobs/")
        for cause, call, fields in [
                ("subscription", calls.GetSubscription, {}),
                ("cursor", calls.GetLogCursor, {}),
                ("cursor", calls.ReadLog, {"cursor": ""}),
                ("prefix", calls.ReadLog, {"prefix": "a b"}),
                ("limit", calls.ReadLog, {"limit": 10_001}),
                ("limit", calls.ListLogCursors, {"limit": 10001}),
                ("position", calls.SetLogCursor, {"name": "c"}),
                ("order: unknown value 7", calls.create, {"name": "new", "prefix": "", "order": 7}),
                ("from: unknown value 7", calls.create, {"name": "new", "prefix": "", "from": 7}),
                ("state: unknown value 9", calls.ListPending, {"name": "work", "state": 9}),
                ("state", calls.ListPending, {"name": "work", "state": "READY"}),
                ("wait_ms", calls.pull, {"wait_ms": 60_001}),
                ("leases", calls.pull, {"leases": 0}),
                ("1 to 1000", calls.ack, {}),
                ("1 to 1000", calls.Acknowledge, {"name": "work", "acks": [{"lease": "x"}] * 1001}),
                ("action: unknown value 9", calls.Acknowledge, {"name": "work", "acks": [{"action": 9}]})]:
            self.assertIn(cause, self.refused("INVALID_ARGUMENT", call, **fields)["detail"])
        self.refused("RESOURCE_EXHAUSTED", calls.Acknowledge, name="work", acks=[{"error": "e" * 4 * MIB}])
        self.assertEqual(calls.Acknowledge(name="work", acks=[{"lease": "x", "error": "e" * MIB}]).lost, ["x"])

        create = consumers.SubscriptionRequest(name="new", settings={"prefix": ""})
        ack = consumers.AcknowledgeRequest(name="work", acks=[{"lease": "x"}])
        settings = api.SettingsRequest(stream="new")
        for call, request, part in [(self.client.consumers.CreateSubscription, create, create.settings.webhook),
                                    (self.client.consumers.Acknowledge, ack, ack.acks[0]),
                                    (self.client.consumers.Acknowledge, ack, ack),
                                    (self.client.cairn.CreateStream, settings, settings.settings)]:
            part.MergeFromString(UNKNOWN_FIELD)
            self.assertEqual(self.refused("INVALID_ARGUMENT", call, request)["detail"],
                             f"{part.DESCRIPTOR.full_name}: unknown field 127")
        self.assertEqual([one.name for one in calls.ListSubscriptions().subscriptions], ["work"])

    def test_the_log_has_the_records_and_events_that_http_shows(self):
        http = Streams(self.node)
        http.append_many({"a/1": [1, 2, 3], "b": [4], "a/2": [5]})
        http.call("POST", path("a/1", "/trim"), {"before_offset": 1}, 200)
        http.append("a/gone", 6)
        http.call("DELETE", path("a/gone"), status=204)
        last = self.client.append(b"7", b"8", stream="a/1")
        positions = [one["position"] for one in http.log("a/")]
        # A cold page ends before the deletion, because the name of that stream needs another read.
        longest = 7 if mounts.has_cached_reads(self.dir) else 4
        for limits in ({}, {"limit": 1}, {"limit": 2}, {"max_bytes": 1}):
            pages = [self.calls.ReadLog(prefix="a/", linearizable=True, **limits)]
            while pages[-1].next_position < pages[-1].end_position:
                pages.append(self.calls.ReadLog(prefix="a/", position=pages[-1].next_position, **limits))
            found = [one for page in pages for one in page.records]
            self.assertEqual([one.position for one in found], positions)
            self.assertEqual(max(len(page.records) for page in pages), min(limits.values(), default=longest))
            self.assertEqual([(one.stream, one.offset, one.record.value, one.trimmed_before, one.deleted)
                              for one in found],
                             [("a/1", 1, b"2", 0, False), ("a/1", 2, b"3", 0, False), ("a/2", 0, b"5", 0, False),
                              ("a/1", 0, b"", 1, False), ("a/gone", 0, b"", 0, True),
                              ("a/1", 3, b"7", 0, False), ("a/1", 4, b"8", 0, False)])
            self.assertEqual(found[-1].timestamp_ms, last.timestamp_ms)
        self.assertEqual(entries(self.calls.ReadLog(time_ms=last.timestamp_ms + NEVER_MS, wait_ms=10)), [])
        self.assertEqual(self.refused("OUT_OF_RANGE", self.calls.ReadLog, position=10**9)["position"], str(10**9))
        tail = self.calls.TailLog(prefix="a/", latest=True)
        self.assertEqual(entries(next(tail)), [])
        for offset in range(2):
            http.append_many({"b": [0], "a/3": [9]})
            self.assertEqual(entries(next(tail)), [("a/3", offset, b"9")])
        self.assertEqual(self.node.stop(), 0)
        self.refused("UNAVAILABLE", next, tail)

    def test_a_reader_continues_at_its_cursor(self):
        calls = self.calls
        Streams(self.node).append_many({"a/1": [1, 2], "b": [3]})
        self.refused("NOT_FOUND", calls.ReadLog, cursor="view")
        calls.SetLogCursor(name="view", change={"position": 0, "prefix": "a/"})
        page = calls.ReadLog(cursor="view", limit=1)
        self.assertEqual(entries(page), [("a/1", 0, b"1")])
        move = {"position": page.next_position, "expected": 0}
        self.assertEqual(calls.SetLogCursor(name="view", change=move).prefix, "a/")
        facts = self.refused("ABORTED", calls.SetLogCursor, name="view", change={"position": 0, "expected": 0})
        self.assertEqual(facts["position"], str(page.next_position))
        self.assertEqual(entries(next(calls.TailLog(cursor="view"))), [("a/1", 1, b"2")])
        self.assertEqual(entries(calls.ReadLog(cursor="view", prefix="")), [("a/1", 1, b"2"), ("b", 0, b"3")])
        self.assertEqual(calls.GetLogCursor(name="view", linearizable=True).position, page.next_position)
        self.assertEqual([one.name for one in calls.ListLogCursors().cursors], ["view"])
        calls.DeleteLogCursor(name="view")
        self.refused("NOT_FOUND", calls.GetLogCursor, name="view")
        self.client.cairn.SetCursor(api.Cursor(stream="a/1", name="mine", offset=1))
        self.assertEqual([(one.stream, one.name, one.offset, one.next_offset)
                          for one in calls.ListStreamCursors().cursors], [("a/1", "mine", 1, 2)])


class Permissions(SecureCase, RpcCase):
    def test_each_call_needs_its_permission_on_the_whole_prefix(self):
        self.certs.add_to_policy("p, worker, jobs/**, read", "p, stranger, jobs/a, read", "p, stranger, jobs/a, manage")
        node = self.start()
        client = self.connect(node, grpc.ssl_channel_credentials((self.certs.dir / "ca.crt").read_bytes()))
        admin, worker, stranger, nobody = (Calls(client, [("authorization", "Bearer " + self.certs.token(name))])
                                           for name in ("admin", "worker", "stranger", "nobody"))
        admin.create(prefix="jobs/")
        worker.SetLogCursor(name="work", change={"position": 0, "prefix": "jobs/"})
        client.append(b"0", stream="jobs/b", metadata=admin.metadata)
        client.cairn.SetCursor(api.Cursor(stream="jobs/b", name="mine"), 30, worker.metadata)
        [lease] = worker.pull()
        many_acks = [{"lease": "x" * 100}] * 1000
        manage = {"CreateSubscription": {"settings": {"prefix": "jobs/"}}, "UpdateSubscription": {},
                  "DeleteSubscription": {}, "Resume": {}, "Redrive": {}, "Seek": {"options": {"from_position": 0}}}
        read = {"GetSubscription": {}, "Pull": {}, "Acknowledge": {"acks": many_acks}, "ListPending": {},
                "SetLogCursor": {"change": {"position": 0}}, "GetLogCursor": {}, "DeleteLogCursor": {}}
        lists = ["ListSubscriptions", "ListLogCursors", "ListStreamCursors"]
        service = consumers.DESCRIPTOR.services_by_name["Consumers"]
        self.assertEqual({*manage, *read, *lists}, set(service.methods_by_name))
        for method in (*manage, *read, *lists):
            self.refused("UNAUTHENTICATED", getattr(Calls(client), method))
        for method, fields in {**manage, **read}.items():
            for who in (stranger, nobody, worker) if method in manage else (stranger, nobody):
                self.refused("PERMISSION_DENIED", getattr(who, method), name="work", **fields)
        for method in lists:
            self.assertEqual([getattr(who, method)().ByteSize() > 0 for who in (worker, stranger, nobody)],
                             [True, False, False], method)
        for who, fields in [(stranger, {"cursor": "work"}), (stranger, {"prefix": "jobs/"}), (worker, {}),
                            (worker, {"cursor": "work", "prefix": ""})]:
            self.refused("PERMISSION_DENIED", who.ReadLog, **fields)
        self.refused("PERMISSION_DENIED", worker.ack, lease, appends=[append_to("out", b"1")])
        tail = worker.TailLog(cursor="work")
        self.assertEqual(entries(next(tail)), [("jobs/b", 0, b"0")])
        for method, fields in read.items():
            getattr(worker, method)(name="work", **fields)
        self.assertEqual(worker.ack(lease).lost, [])

        waiting = waiting_pull(client, metadata=worker.metadata)
        self.certs.add_to_policy("p, worker, jobs/secret, read, deny")
        for call in (waiting, tail):
            self.refused("PERMISSION_DENIED", next, call)


if __name__ == "__main__":
    main()
