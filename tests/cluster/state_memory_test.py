"""A node of 512 MiB stays up, whatever fills its replicated state."""

import json
from concurrent.futures import ThreadPoolExecutor

from harness.case import Case, long, main, wait_until
from harness.cluster import Cluster, Member
from harness.node import cairn
from harness.small import MIB, PATIENCE_S, CgroupMember, SmallMember
from harness.streams import Streams, path
from harness.subscriptions import Subscription, result

RAFT = "/v1/log/raft"
USED = 'cairn_log_state_bytes{log="default"}'
BUDGET = 'cairn_log_state_bytes_max{log="default"}'
NAMES = [f"s{i}" for i in range(1000)]


def add_streams(api, number, width=20, status=None):
    """Creates 1,000 streams with one record each."""
    return api.append_many({f"e/{number:0{width}}/{name}": [1] for name in NAMES}, status)


def fill_with_streams(api, width=20):
    """Returns the response that refuses more."""
    number = 0
    while (response := add_streams(api, number, width)).status == 201:
        number += 1
    assert response.status == 429, response
    return response


class FullState(Case):
    def setUp(self):
        super().setUp()
        self.node = self.enterContext(SmallMember(self.dir / "n1", "n1")).start()

    def append(self, names, key=None):
        body = json.dumps({"appends": [{"stream": name, "records": [{"value": 1}]} for name in names]}).encode()
        headers = {"Content-Type": "application/json", **({"Idempotency-Key": key} if key else {})}
        with self.node.client(120) as client:
            return client.request("POST", "/v1/append?timeout_ms=60000", headers, body)

    def fill(self, append, cause):
        """Returns the number of the first append that is refused. A restarted node refuses it too."""
        count = 0
        while (response := append(count)).status == 201:
            count += 1
        self.assertEqual(response.status, 429, response)
        self.assertIn(f"memory is full: {cause}", response.json()["detail"])
        self.note(f"{count} appends of {cause}: {self.node.peak_mib()} MiB")
        self.node.kill()
        self.node.start(PATIENCE_S)
        self.assertEqual(append(count).status, 429)
        return count

    def test_the_budget_follows_the_memory(self):
        self.node.wait_metric('cairn_log_state_bytes_max{log="default"}', 320 * MIB)
        self.append([name * 20 for name in NAMES], "k")
        Streams(self.node).call("PUT", path("default", "/cursors/" + "c" * 50), {"offset": 0}, 200)
        used = self.node.metric('cairn_log_state_bytes{log="default"}')
        self.assertGreater(used, 300 * len(NAMES))
        self.node.stop()
        self.node.start().wait_metric('cairn_log_state_bytes{log="default"}', used)

    @long
    def test_keys_are_refused_and_retries_answered(self):
        first = self.append(NAMES, "first").json()
        self.assertGreater(self.fill(lambda i: self.append(NAMES, f"k{i}"), "idempotency keys"), 2000)
        self.assertEqual(self.append(NAMES, "first").json(), first)
        self.assertEqual(self.append([*NAMES[1:], "new"]).status, 201)

    @long
    def test_a_million_streams_fit_and_more_are_refused(self):
        self.assertGreater(self.fill(lambda i: self.append(f"{i:0100}/{name}" for name in NAMES), "streams"), 1000)
        self.assertEqual(self.append(["default"], "k").status, 201)

    def restore(self, make_member, name):
        node = self.enterContext(make_member(self.dir / name, name)).start()
        return node, cairn("--server", node.url, "restore", self.dir / "backup", timeout_s=3 * PATIENCE_S)

    @long
    def test_the_backup_of_a_full_node_fits_an_equal_one_and_a_smaller_one_refuses_it(self):
        fill_with_streams(Streams(self.node, 120))
        count = self.node.metric('cairn_streams{log="default"}')
        done = cairn("--server", self.node.url, "backup", self.dir / "backup", timeout_s=3 * PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.node.kill()

        class Smaller(Member):
            def command(self):
                return ["prlimit", f"--data={400 * MIB}", *super().command()]

        smaller, done = self.restore(Smaller, "smaller")
        self.assertRegex(done.stderr.decode(), "nothing was restored: .* of memory, but smaller has room for")
        self.assertEqual((done.returncode, smaller.metric('cairn_streams{log="default"}')), (1, 1))
        equal, done = self.restore(SmallMember, "equal")
        self.assertEqual(done.returncode, 0, (done.stderr, equal.output()))
        self.assertEqual(equal.metric('cairn_streams{log="default"}'), count)
        self.note(f"{count:.0f} streams restored: {equal.peak_mib()} MiB")

    @long
    def test_deletions_beside_lagging_subscriptions(self):
        api = Streams(self.node, 120)
        for i in range(100):
            Subscription(self.node, f"w{i}", api).create(prefix="e/")
        for i in range(80):
            add_streams(api, i, status=201)

        def delete(number):
            own = Streams(self.node, 120)
            for name in NAMES:
                own.call("DELETE", path(f"e/{number:020}/{name}"), status=204)

        with ThreadPoolExecutor(16) as pool:
            list(pool.map(delete, range(80)))
        self.note(f"80,000 deletions: {self.node.peak_mib()} MiB")
        self.assertGreater(self.node.metric(USED), 200 * MIB)
        self.node.wait_said("needs their memory")
        api = Streams(self.node)  # the first connection has been idle for too long
        api.append("last", 1)
        api.call("DELETE", path("last"), status=204)
        self.assertEqual(cairn("--server", self.node.url, "undo", "last").returncode, 0)
        self.assertEqual(api.values("last"), [1])

    @long
    def test_workers_of_many_subscriptions_store_their_results(self):
        api = Streams(self.node, 120)
        all_work = [Subscription(self.node, f"w{i}", api).create(prefix="e/") for i in range(800)]
        for i in range(3):
            add_streams(api, 10_000 + i, status=201)
        leases = [work.one() for work in all_work]
        self.assertLess(self.node.metric(USED), 100 * MIB)
        fill_with_streams(api, 200)
        for i, (work, lease) in enumerate(zip(all_work, leases, strict=True)):
            work.commit(lease, result(i, f"results/{i}"), Idempotency_Key=f"k{i}")
            work.one()
        self.note(f"800 subscriptions in a full state: {self.node.peak_mib()} MiB")


class UnequalMembers(Case):
    def start(self, *kinds):
        cluster = self.enterContext(Cluster(self.dir, 0))
        for kind in kinds:
            cluster.make(kind).start(PATIENCE_S)
        cluster.wait_voters([node.node_id for node in cluster], PATIENCE_S)
        return cluster

    def test_the_doctor_names_the_smallest(self):
        said = self.start(Member, SmallMember).command("doctor").stdout.decode()
        self.assertRegex(" ".join(said.split()), "n2 has only 512.0 MiB of memory, but n1 .* the same memory")

    def check_small_follower(self, kind):
        cluster = self.start(Member, Member, kind)
        self.assertIsNot(cluster.wait_leader(), cluster["n3"])
        refusal = fill_with_streams(Streams(cluster.wait_leader(), 120), 200)
        self.assertIn("a follower's memory is full: streams", refusal.json()["detail"])
        self.assertEqual(cluster.wait_leader().metric(BUDGET), 320 * MIB)
        self.note(f"the follower: {cluster['n3'].wait_idle().peak_mib()} MiB")
        doctor = cluster.command("doctor", timeout_s=PATIENCE_S)
        self.assertIn("idempotency keys are refused", " ".join(doctor.stdout.decode().split()))
        self.assertEqual(doctor.returncode, 1)

    @long
    def test_a_large_leader_spares_a_small_follower(self):
        self.check_small_follower(SmallMember)

    @long
    def test_a_large_leader_spares_a_follower_in_a_cgroup(self):
        self.check_small_follower(CgroupMember)

    def check_catch_up(self, kind, leave, come_back):
        cluster = self.start(Member, Member, kind)
        api, late = Streams(cluster.wait_leader(), 120), cluster["n3"]
        for i in range(740):
            add_streams(api, i, 240, 201)
        leave(late.wait_idle())
        for _ in range(64):  # more than the sockets hold for a paused member
            api.append("large", "x" * 1_000_000)
        api.append_many({"missed": [1], "erased": [1]})
        missed = cluster.wait_leader().ask(RAFT, 120)["last_index"]
        # An erasure removes the log that the member would need.
        api.call("PATCH", "/v1/settings", {"erase_within_ms": 3000}, 200)
        api.call("DELETE", path("erased"), status=204)
        for node in (cluster["n1"], cluster["n2"]):
            wait_until(lambda node=node: (node.ask(RAFT) or {}).get("first_index", 0) > missed, PATIENCE_S,
                       "the erasure")
        come_back(late)
        late.wait_for(lambda: late.ask(path("missed", "/records?consistency=linearizable")), "the copy")
        self.assertIn("what=copied", late.output())
        self.assertEqual(Streams(late, 120).values("missed"), [1])
        self.note(f"{late.metric(USED) / MIB:.0f} MiB of state, copied: {late.peak_mib()} MiB")

    @long
    def test_a_restarted_member_catches_up_without_memory_for_two_states(self):
        self.check_catch_up(SmallMember, Member.stop, lambda late: late.spawn().wait_listening(PATIENCE_S))

    @long
    def test_a_paused_member_does_too(self):
        self.check_catch_up(SmallMember, Member.pause, Member.resume)

    @long
    def test_a_paused_member_in_a_cgroup_does_too(self):
        self.check_catch_up(CgroupMember, Member.pause, Member.resume)


if __name__ == "__main__":
    main()
