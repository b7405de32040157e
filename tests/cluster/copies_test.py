"""Copies of data directories, as a VM snapshot makes them, beside the running cluster; and moves, which look alike."""

import contextlib
import itertools
import shutil
import subprocess
import threading
import time

from harness.case import Case, bin_dir, long, main, wait_until
from harness.cluster import LOG, STREAM, Cluster, Member, free_ports
from harness.http import NotSent, Unknown
from harness.node import STEADY_LEADER, start_all
from harness.secure import Certs, Https

TEXT = {"Content-Type": "text/plain"}


class TlsMember(Member):
    def __init__(self, *arguments, certs, **options):
        super().__init__(*arguments, **options)
        self.certs = certs
        self.args += ["--certs-dir", str(certs.dir)]

    def client(self, timeout_s=30):
        return Https(self.http_address, self.certs.context("admin"), timeout_s)


class TlsCluster(Cluster):
    def make(self, make_member=TlsMember, **options):
        node = super().make(make_member, **options)
        node.certs.run("certs", "node", node.node_id, "127.0.0.1")
        return node


def append(node, value):
    with node.client() as client:
        return client.request("POST", f"{STREAM}/records", TEXT, value.encode())


def readiness(node):
    try:
        with node.client(5) as client:
            return client.get("/readyz").body.decode()
    except (NotSent, Unknown):
        return ""


def preview_recovery(directory, *answers):
    """Returns a preview with these answers. The command waits only 2 s for them, so a slower run may be repeated."""
    command, said = [bin_dir() / "cairnd", "recover", "--data-dir", directory, "--replace"], ""

    def has_answers():
        nonlocal said
        begun = time.monotonic()
        said = subprocess.check_output(command, text=True, stderr=subprocess.STDOUT)
        has_all = all(answer in said for answer in answers)
        assert has_all or time.monotonic() - begun >= 2, f"expected {answers} in {said}"
        return has_all
    wait_until(has_answers, 60, lambda: f"{answers} in {said}")
    return said


def move(node):
    """Gives a stopped node other addresses."""
    node.http, node.grpc, node.peer = (f"{node.host}:{port}" for port in free_ports(node.host, 3))


class Copies(Case):
    def begin(self, tls=False, size=3, args=STEADY_LEADER):
        self.options = {"certs": Certs(self.dir / "certs")} if tls else {}
        self.cluster = self.enterContext((TlsCluster if tls else Cluster)(self.dir, size, args, **self.options))
        self.copies = itertools.count()
        self.settle(self.cluster.start())

    def settle(self, nodes):
        for node in nodes:
            wait_until(lambda node=node: self.is_in_sync(node), 60, self.cluster.said)

    def is_in_sync(self, node):
        with node.client() as client:
            return client.get("/readyz?check=in-sync").status == 200

    def snapshot(self, node):
        """Freezes the node meanwhile, so that the files are those of one moment."""
        folder = self.dir / f"snapshot-{next(self.copies)}"
        running = node.alive() and not node.paused
        if running:
            node.pause()
        shutil.copytree(node.directory, folder)
        if running:
            node.resume()
        return folder

    def copy_of(self, node, snapshot, *args):
        folder = shutil.copytree(snapshot, self.dir / f"copy-{next(self.copies)}")
        return self.enterContext(type(node)(folder, node.node_id, args=args, join=node.join, **self.options))

    def wait_retired(self, node):
        node.wait_listening()
        wait_until(lambda: "is retired" in readiness(node), 60, lambda: f"{node.output()}\n{self.cluster.said()}")
        self.assertIn("copy", readiness(node))
        refused = append(node, "to a copy")
        self.assertEqual((refused.status, refused.json()["outcome"]), (503, "rejected"))
        wait_until((node.directory / "retired").exists, 60, "the file that keeps the reason")

    def assert_nobody_retired(self):
        self.settle(self.cluster)
        for node in self.cluster:
            self.assertEqual(append(node, "still here").status, 201, self.cluster.said())
            self.assertNotIn("is retired", node.log.read_text())

    @contextlib.contextmanager
    def load(self):
        """Appends through all nodes in turn. Each append must succeed, and each node must end up with all."""
        answers = []
        stop = threading.Event()

        def write():
            for count, node in enumerate(itertools.cycle(self.cluster)):
                answers.append((f"record {count}", None))
                answers[-1] = (f"record {count}", append(node, f"record {count}"))
                if stop.wait(0.02):
                    return
        writer = threading.Thread(target=write)
        writer.start()
        try:
            yield
        finally:
            stop.set()
            writer.join()
        self.assertEqual({answer and answer.status for _, answer in answers}, {201}, self.cluster.said())
        for node in self.cluster:
            page = node.ask(f"{STREAM}/records?limit=10000&consistency=linearizable", 30)
            self.assertEqual([record["value"] for record in page["records"]], [value for value, _ in answers])

    def start_copies(self, tls, rounds):
        """Even rounds start the copy of one node. Odd ones start all three, which know each other."""
        self.begin(tls)
        nodes = list(self.cluster)
        with self.load():
            snapshots = {node: self.snapshot(node) for node in nodes}
            term = self.cluster.describe()["term"]
            said = {node: len(node.output()) for node in nodes}
            for turn in range(rounds):
                chosen = nodes if turn % 2 else [nodes[turn // 2 % 3]]
                copies = [self.copy_of(node, snapshots[node]) for node in chosen]
                for copy in copies:
                    if turn % 2:
                        copy.join = [other.peer for other in copies]
                    copy.spawn()
                for copy in copies:
                    self.wait_retired(copy)
                for copy in copies:
                    copy.kill()
                    shutil.rmtree(copy.directory)
        self.assertEqual(self.cluster.describe()["term"], term)
        self.assertEqual({name: member["peer"] for name, member in self.cluster.members().items()},
                         {node.node_id: node.peer for node in nodes})
        for node in nodes:
            self.assertNotIn("new link", node.output()[said[node]:])
        self.assert_nobody_retired()

    def test_copies_retire_and_disturb_nobody(self):
        self.start_copies(False, 3)

    def test_copies_retire_with_tls(self):
        self.start_copies(True, 2)

    @long
    def test_many_copies(self):
        self.start_copies(False, 26)

    @long
    def test_many_copies_with_tls(self):
        self.start_copies(True, 26)

    def test_a_retired_copy_stays_out_while_its_original_is_down(self):
        self.begin()
        original = self.cluster.followers()[0]
        copy = self.copy_of(original, self.snapshot(original)).spawn()
        self.wait_retired(copy)
        original.stop()
        copy.kill()
        self.wait_retired(copy.spawn())
        original.start()
        self.assert_nobody_retired()

    def test_the_copy_of_an_only_voter_asks_its_standby_before_it_leads(self):
        self.begin(size=1)
        self.settle([self.cluster.make_standby().start()])
        voter = self.cluster["n1"]
        copy = self.copy_of(voter, self.snapshot(voter)).spawn()
        self.wait_retired(copy)
        self.assert_nobody_retired()

    def only_voter(self, tls=False):
        """Its standby is down, and so cannot tell it from a copy."""
        self.begin(tls, size=1)
        standby = self.cluster.make_standby().start()
        self.settle([standby])
        standby.stop()
        return self.cluster["n1"]

    def clone_of(self, voter, snapshot):
        """A copy that advertises the voter's address."""
        clone = self.copy_of(voter, snapshot, "--advertise-host", "127.0.0.1")
        clone.peer = voter.peer.replace("127.0.0.1", "127.0.0.2")
        return clone

    def start_copies_of_an_only_voter(self, tls):
        voter = self.only_voter(tls)
        snapshot = self.snapshot(voter)
        copies = [self.copy_of(voter, snapshot), self.clone_of(voter, snapshot)]
        for copy in copies:
            self.assertEqual(append(copy.spawn().wait_listening(), "at once").status, 503)
        for copy in copies:
            self.wait_retired(copy)
            self.assertIn(voter.peer, readiness(copy))
        self.assertEqual(append(voter, "still here").status, 201)

    def test_the_copy_of_an_only_voter_finds_its_original_without_a_standby(self):
        self.start_copies_of_an_only_voter(False)

    def test_the_copy_of_an_only_voter_finds_its_original_with_tls(self):
        self.start_copies_of_an_only_voter(True)

    @long
    def test_the_clone_of_an_only_voter_waits_for_an_original_that_stalls(self):
        voter = self.only_voter()
        clone = self.clone_of(voter, self.snapshot(voter))
        voter.pause()
        clone.spawn()
        time.sleep(3)  # less than the 5 s of silence that count as a move
        voter.resume()
        self.wait_retired(clone.wait_listening())

    def test_an_only_voter_moves_unless_its_original_answers(self):
        voter = self.only_voter()
        with self.subTest("nobody listens at the stored address"):
            voter.stop()
            move(voter)
            self.assertEqual(append(voter.start(), "moved").status, 201)
            wait_until(lambda: self.cluster.members()["n1"]["peer"] == voter.peer, 60, self.cluster.said)

        with self.subTest("the stored address leads to the process itself"):
            voter.stop()
            voter.args += ["--advertise-host", "localhost"]
            self.assertEqual(append(voter.start(), "renamed").status, 201)

        with self.subTest("another cluster has the stored address"):
            voter.stop()
            stranger = self.enterContext(Member(self.dir / "stranger", "n1"))
            stranger.peer = voter.peer
            stranger.start()
            move(voter)
            self.assertEqual(append(voter.start(), "moved again").status, 201)

    @long
    def test_an_only_voter_moves_from_a_silent_address(self):
        voter = self.only_voter()
        voter.pause()
        self.assertEqual(append(self.copy_of(voter, voter.directory).start(), "moved").status, 201)

    def test_the_preview_of_a_recovery_says_which_voters_answer(self):
        self.begin(size=2)
        first, second = self.cluster
        standby = self.cluster.make_standby().start()
        self.settle([standby])
        standby.stop()
        for directory in (standby.directory, self.snapshot(first)):
            answers = [f"{node.node_id} at {node.peer} answers: it is still running" for node in (first, second)]
            self.assertIn("--replace would STOP it", preview_recovery(directory, *answers))
        self.assertEqual(append(first, "still here").status, 201)

        first.kill()
        second.kill()
        stranger = self.enterContext(Member(self.dir / "stranger", "n2"))
        stranger.peer = second.peer
        stranger.start()
        said = preview_recovery(standby.directory, f"n2 at {second.peer} does not answer: a node outside")
        self.assertIn(f"n1 at {first.peer} does not answer\n", said)
        self.assertNotIn("would STOP", said)

    def test_the_preview_of_a_recovery_notices_a_voter_with_tls(self):
        voter = self.only_voter(tls=True)
        said = preview_recovery(self.cluster["n2"].directory, f"n1 at {voter.peer} answers")
        self.assertIn("--replace would STOP it", said)

    def test_a_standby_never_mixes_the_records_of_an_only_voter_and_its_old_copy(self):
        self.begin(size=1)
        original, standby = self.cluster["n1"], self.cluster.make_standby().start()
        self.settle([standby])
        snapshot = self.snapshot(original)
        original.stop()
        self.assertEqual(append(original.start(), "of the original").status, 201)
        self.settle([standby])
        original.stop()
        standby.pause()
        copy = self.copy_of(original, snapshot).start()
        for _ in range(10):
            self.assertEqual(append(copy, "of the copy").status, 201)
        standby.resume()
        wait_until(lambda: "stopped serving" in standby.output(), 60, lambda: standby.ask(f"{STREAM}/records"))
        self.assertEqual(append(original.start(), "still here").status, 201)

    def test_a_clone_that_advertises_the_address_of_its_original_retires(self):
        self.begin()
        original = self.cluster.followers()[0]
        clone = self.copy_of(original, self.snapshot(original), "--advertise-host", "127.0.0.1")
        clone.peer = original.peer.replace("127.0.0.1", "127.0.0.2")
        self.wait_retired(clone.spawn())
        self.assert_nobody_retired()

    def test_a_member_that_has_missed_a_move_does_not_retire_the_moved_node(self):
        self.begin(args=())
        first, left_behind, late = self.cluster
        late.stop()
        left_behind.stop()
        moved = self.cluster.nodes["n2"] = self.copy_of(left_behind, left_behind.directory).start()
        self.addCleanup(left_behind.close)
        wait_until(lambda: self.cluster.members()["n2"]["peer"] == moved.peer, 60, self.cluster.said)
        self.settle([first, moved])
        first.stop()
        moved.pause()
        left_behind.args += ["--election-ms", "60000"]
        late.args += ["--election-ms", "60000"]
        start_all([left_behind, late])
        late.wait_metric("cairn_peer_links", 1)
        moved.resume()
        wait_until(lambda: "n3 lags" in moved.output(), 60, moved.output)
        left_behind.kill()
        first.start()
        self.assert_nobody_retired()

    def test_an_old_copy_never_makes_its_original_retire(self):
        self.begin()
        leader, (original, _) = self.cluster.wait_leader(), self.cluster.followers()
        snapshot = self.snapshot(original)
        self.assertEqual(append(original, "only the original has it").status, 201)
        self.settle([original])
        original.kill()
        copy = self.copy_of(original, snapshot).spawn()
        wait_until(lambda: "stopped serving" in copy.output(), 60, copy.output)
        wait_until(lambda: any(member["peer"] == copy.peer for member in leader.ask("/v1/cluster")["members"]), 60,
                   self.cluster.said)
        original.start()
        self.wait_retired(copy)
        self.assert_nobody_retired()

    def test_a_copy_of_a_stopped_node_is_a_move_and_the_original_retires_on_its_return(self):
        self.begin()
        original = self.cluster.followers()[0]
        original.stop()
        moved = self.cluster.nodes[original.node_id] = self.copy_of(original, original.directory).start()
        self.addCleanup(original.close)
        wait_until(lambda: self.cluster.members()[moved.node_id]["peer"] == moved.peer, 60, self.cluster.said)
        self.assert_nobody_retired()
        self.wait_retired(original.spawn())
        self.assert_nobody_retired()

    def test_no_ordinary_event_retires_a_node(self):
        self.begin(args=())
        first, second, third = nodes = list(self.cluster)
        for end in (Member.kill, Member.stop):
            end(leader := self.cluster.wait_leader())
            leader.start()
            self.assert_nobody_retired()

        with self.subTest("a pause that outlasts the links"):
            second.pause()
            first.wait_metric("cairn_peer_links", 1)
            second.resume()
            self.assert_nobody_retired()

        with self.subTest("two nodes swap their addresses"):
            first.kill()
            second.kill()
            first.peer, second.peer = second.peer, first.peer
            start_all([first, second])
            self.assert_nobody_retired()

        with self.subTest("all addresses change at once"):
            for node in nodes:
                node.kill()
                move(node)
            for node in nodes:
                node.join = [third.peer]
            start_all(nodes)
            self.assert_nobody_retired()
            self.assertEqual(len(first.ask(LOG)["replicas"]), 3)


main()
