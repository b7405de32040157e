#!/usr/bin/env python3
"""A node that was removed, or whose data directory was deleted, retires. A renamed directory retires nobody."""

import contextlib
import itertools
import json
import re
import shutil
import signal
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

from harness.access import Access, GuardedCluster, owner_rules
from harness.case import bin_dir, main, wait_until
from harness.cluster import LOG, Cluster, Member
from harness.node import STEADY_LEADER, Node, address_of, cairn
from harness.rpc import RpcCase, health
from harness.secure import SecureCase
from harness.streams import Streams, path

PATIENCE_S = 60
RECORDS = path("s", "/records")
DURABLE = "/v1/stream/d"
EVENTS = {"Accept": "text/event-stream"}


def wait_retired(node, cause):
    def says_so():
        answer = Streams(node).call("GET", "/readyz")
        return answer.status == 503 and "retired" in answer.json()["detail"] and answer.json()
    problem = wait_until(says_so, PATIENCE_S, node.output)
    assert cause in problem["detail"], problem


def stale_values(client):
    return [record["value"] for record in client.get(RECORDS + "?from=0")["records"]]


def delete(node):
    while node.directory.exists():  # a busy node may create files meanwhile
        shutil.rmtree(node.directory, ignore_errors=True)


def is_closed(node, port):
    with socket.socket() as probe:
        return probe.connect_ex(address_of(node.ports, port)) != 0


def doctor(*arguments):
    done = cairn(*arguments, "--output", "json")
    problems = [one for one in json.loads(done.stdout)["findings"] if one["severity"] == "bad"]
    return "\n".join(f"{one['text']} {one['advice']}" for one in problems)


def recover(node, *flags):
    def run(*more):
        done = subprocess.run([bin_dir() / "cairnd", "recover", "--data-dir", node.directory, *flags, *more],
                              capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        assert done.returncode == 0, done
        return done.stdout
    preview = run()
    return preview, run("--confirm", re.search(r"--confirm (\w+)", preview)[1])


def replaced_by(node):
    found = re.search(r"^replaced_clusters = (.*)$", (node.directory / "meta.toml").read_text(), re.M)
    return json.loads(found[1]) if found else []


def open_events(node, target):
    """Returns the connection once the stream has begun."""
    connection = socket.create_connection(node.http_address, PATIENCE_S)
    connection.sendall(f"GET {target} HTTP/1.0\r\nHost: 127.0.0.1\r\nAccept: text/event-stream\r\n\r\n".encode())
    assert b" 200 " in connection.recv(20, socket.MSG_WAITALL)
    return connection


def read_to_end(connection):
    return b"".join(iter(lambda: connection.recv(65536), b"")).decode()


class Removed(RpcCase):
    def assert_refused(self, answer, outcome=None):
        self.assertEqual(answer.status, 503, answer)
        self.assertTrue(answer.json()["type"].endswith("unavailable"), answer)
        self.assertRegex(answer.json()["detail"], "retired, because it was removed.*empty its data directory")
        self.assertEqual(answer.json().get("outcome"), outcome)

    def assert_retired(self, node):
        wait_retired(node, "removed")
        client, rpc = Streams(node), self.connect(node)
        self.assertEqual(stale_values(client), [1])
        for method, target, body in (("POST", RECORDS, 2), ("POST", DURABLE, 2), ("PUT", path("new"), None),
                                     ("DELETE", path("s"), None), ("DELETE", "/v1/cluster/members/n1", None)):
            self.assert_refused(client.call(method, target, body), "rejected")
        item = {"appends": [{"stream": "s", "records": [{"value": 2}]}]}
        [result] = client.call("POST", "/v1/bulk", {"requests": [item]}, 200)["results"]
        self.assertEqual((result["status"], result["outcome"]), (503, "rejected"))
        for target in (RECORDS + "?from=1&wait_ms=1", RECORDS + "?consistency=linearizable",
                       DURABLE + "?offset=now&live=long-poll", DURABLE + "?offset=now&live=sse"):
            self.assert_refused(client.call("GET", target))
        self.assert_refused(client.call("GET", RECORDS, **EVENTS))
        self.assertEqual(client.call("POST", "/v1/subscriptions/jobs/pull", {}).status, 503)
        refusal = self.refused("UNAVAILABLE", rpc.append, b"2", stream="s")
        self.assertEqual((refusal["code"], refusal["outcome"]), ("unavailable", "rejected"))
        self.assertEqual(rpc.health.Check(health.HealthCheckRequest(service="cairn.v1.Cairn"), 30).status,
                         health.HealthCheckResponse.NOT_SERVING)
        wait_until(lambda: is_closed(node, "peer") and is_closed(node, "kafka"), PATIENCE_S, "closed ports")
        self.assertIn("removed", (node.directory / "retired").read_text())
        self.assertEqual(node.metric('cairn_node_retired{cause="removed"}'), 1)
        self.assertIn("is retired", node.ask("/v1/explain")["findings"][0]["text"])
        for said in (doctor("-s", node.url, "doctor"), doctor("doctor", node.directory)):
            self.assertRegex(said, "is retired, because it was removed.*--join")
            self.assertNotIn("recover", said)

    def test_commands_pass_over_a_retired_server(self):
        cluster = self.enterContext(Cluster(self.dir, 2, STEADY_LEADER)).start()
        first, gone = cluster
        Streams(first).append("earlier", 1)
        wait_until(lambda: Streams(gone).call("GET", "/v1/streams/earlier").status == 200, PATIENCE_S, "a copy")
        self.assertNotIn("cairn-retired", Streams(gone).call("GET", "/v1/streams").headers)
        self.assertEqual(cluster.remove(gone.node_id).status // 100, 2)
        wait_retired(gone, "removed")
        Streams(first).append("later", 1)
        read = cairn("-s", f"{gone.http},{first.http}", "read", "--stream", "later", "--format", "raw", text=True)
        self.assertEqual((read.returncode, read.stdout, read.stderr), (0, "1\n", ""))
        self.assertIn("later", cairn("-s", f"{gone.http},{first.http}", "streams", "list", text=True).stdout)
        first.kill()
        self.assertEqual(Streams(gone).call("GET", "/v1/streams").headers["cairn-retired"], "removed")
        old = cairn("-s", gone.http, "streams", "list", text=True)
        self.assertIn("earlier", old.stdout)
        self.assertEqual(old.stderr.count("is retired, so its answers may be outdated"), 1, old.stderr)
        alone = cairn("-s", f"{gone.http},{first.http}", "undo", text=True)
        self.assertEqual(alone.returncode, 1)
        self.assertIn("is retired", alone.stderr)

    def test_a_removed_node_refuses_in_every_protocol_also_after_a_restart(self):
        cluster = self.enterContext(Cluster(self.dir, 2, [*STEADY_LEADER, "--kafka", "127.0.0.1:0"])).start()
        first, gone = cluster
        Streams(first).append("s", 1)
        Streams(first).call("PUT", DURABLE, status=201)
        Streams(first).call("PUT", "/v1/subscriptions/jobs", {"stream": "s", "from": "latest"}, 201)
        gone.wait_idle()
        events = self.enterContext(open_events(gone, RECORDS))
        durable = self.enterContext(open_events(gone, DURABLE + "?offset=now&live=sse"))
        kafka = self.enterContext(socket.create_connection(address_of(gone.ports, "kafka"), PATIENCE_S))
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(Streams(gone, PATIENCE_S).call, "GET", RECORDS + "?from=1&wait_ms=50000")
            gone.wait_metric('cairn_log_waiting_readers{log="default"}', 3)
            self.assertEqual(cluster.remove("n2").status, 200)
            self.assert_refused(waiting.result())
        self.assertRegex(read_to_end(events), r"\n: this node is retired.*\n\n$")
        read_to_end(durable)
        self.assertEqual(read_to_end(kafka), "")
        self.assert_retired(gone)

        first.kill()  # only the file can tell it now
        gone.kill()
        self.assert_retired(gone.spawn().wait_listening())
        self.assertEqual(gone.stop(), 0)

        first.start()
        old = gone.directory.rename(self.dir / "old")
        gone.start()
        cluster.wait_voters(["n1", "n2"])
        (old / "retired").unlink()  # as if it had been down when it was removed
        with Member(old, "n2", join=[first.peer]) as returned:
            wait_retired(returned.spawn().wait_listening(), "removed")
        Streams(gone).append("s", 2)

        gone.stop()
        gone.args.append("--leave")
        self.assertEqual(gone.start().wait_idle().stop(), 0)
        cluster.wait_voters(["n1"])
        self.assertIn("removed", (gone.directory / "retired").read_text())


class Owners(SecureCase):
    def test_only_the_owners_of_the_policy_file_read_on_a_node_that_was_removed_while_down(self):
        self.certs.add_to_policy("p, reader, s, read", "p, monitor, **, observe")
        cluster = self.enterContext(GuardedCluster(self.dir, self.certs, 3, STEADY_LEADER)).start()
        gone = cluster.followers()[0]
        admin = Access(cluster.wait_leader()).wait_usable()
        admin.append("s", "secret")
        admin.patch(*owner_rules("ada"))
        issued = [admin.issue("ada"), admin.issue("admin")]
        others = [*(one["token"] for one in issued), self.certs.token("ada"), self.certs.token("reader")]
        gone.wait_idle()
        for token in others:
            self.assertEqual(stale_values(Access(gone, token)), ["secret"])
        gone.kill()
        self.assertEqual(cluster.remove(gone.node_id).status, 200)
        for one in issued:
            admin.revoke(one)
        self.assertEqual(admin.call("DELETE", path("s")).status, 204)

        for _ in ("it asks the others", "it reads its file"):
            wait_retired(gone.spawn().wait_listening(), "removed")
            for token in others:
                for target in (RECORDS, path("s"), "/v1/streams", "/v1/log/records", "/v1/policy", "/v1/tokens"):
                    self.assertIn("retired", Access(gone, token).get(target, 503)["detail"])
                self.assertEqual(Access(gone, token).append("s", 1, 503)["outcome"], "rejected")
            wait_until(lambda: Access(gone).call("GET", RECORDS).status == 200, PATIENCE_S, gone.output)
            self.assertEqual(stale_values(Access(gone)), ["secret"])
            self.assertEqual(Access(gone, self.certs.token("monitor")).call("GET", "/metrics").status, 200)
            self.assertEqual(gone.stop(), 0)


class Directories(RpcCase):
    def assert_stops_honestly(self, node):
        self.assertEqual(node.stop(), 0, node.output())
        self.assertIn("deleted", node.output().splitlines()[-1])
        self.assertNotIn("are safe", node.output())

    def test_an_only_voter_without_its_directory_refuses_writes_and_can_be_backed_up(self):
        self.start()
        client = Streams(self.node)
        client.append("s", 1)
        shutil.rmtree(self.node.wait_idle().directory)
        self.assertIn(client.append("s", 2, None).status, (503, 504))  # not even the first one is acknowledged
        wait_retired(self.node, "deleted")
        self.assertEqual(client.append("s", 2, 503)["outcome"], "rejected")
        wait_until(lambda: not client.get(LOG)["leader"], PATIENCE_S, "it steps down")
        self.assertEqual(stale_values(client), [1])
        self.assertIn("directory was deleted", doctor("-s", self.node.url, "doctor"))
        saved = cairn("-s", self.node.url, "backup", self.dir / "backup")
        self.assertEqual(saved.returncode, 0, saved)
        self.assertFalse(self.node.directory.exists())

        # The old process must leave a new node at its path alone.
        new = self.enterContext(Node(self.node.directory, log=self.dir / "new.log")).start()
        self.assert_stops_honestly(self.node)
        self.assertTrue((new.directory / "ports.json").exists())
        self.assertFalse((new.directory / "retired").exists())
        restored = cairn("-s", new.url, "restore", self.dir / "backup")
        self.assertEqual(restored.returncode, 0, restored)
        self.assertEqual(Streams(new).values("s"), [1])

    def test_a_write_that_misses_the_directory_does_not_end_the_node(self):
        self.start("--segment-bytes", "64KiB")
        statuses, stop = [], threading.Event()

        def write():
            client = Streams(self.node)
            while not stop.is_set() and statuses[-1:] != [503]:
                statuses.append(client.append("s", "x" * 20_000, None).status)
        with ThreadPoolExecutor() as pool:
            self.addCleanup(stop.set)
            writer = pool.submit(write)
            wait_until(lambda: len(statuses) > 10, PATIENCE_S, "appends")
            delete(self.node)
            writer.result(PATIENCE_S)
        wait_retired(self.node, "deleted")
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.node.process.wait(4)  # a failed write would end it after 3 s
        self.assertTrue(self.node.alive(), self.node.output())
        self.assert_stops_honestly(self.node)
        self.assertFalse(self.node.directory.exists())

    def test_a_node_that_is_stopped_at_once_says_that_its_records_are_gone(self):
        self.start()
        Streams(self.node).append("s", 1)
        shutil.rmtree(self.node.wait_idle().directory)
        self.assert_stops_honestly(self.node)
        self.assertFalse(self.node.directory.exists())

    def test_the_others_go_on_without_a_leader_whose_directory_was_deleted(self):
        cluster = self.enterContext(Cluster(self.dir, 3)).start()
        old = cluster.wait_leader()
        Streams(old).append("s", 1)
        answers, stop = {}, threading.Event()

        def write(name):
            client = Streams(old)
            for value in (f"{name}/{number}" for number in itertools.count()):
                answer = client.append("load", value, None)
                answers[value] = answer.json().get("outcome", "stored")
                if stop.is_set():
                    return
        with ThreadPoolExecutor() as pool:
            writers = [pool.submit(write, name) for name in "abc"]
            try:
                wait_until(lambda: len(answers) > 10, PATIENCE_S, "appends")
                delete(old)
                wait_retired(old, "deleted")
            finally:
                stop.set()
            for writer in writers:
                writer.result()
        self.assertEqual(cairn("-s", old.url, "append", "--stream", "s", input=b"2\n").returncode, 0)
        leader = cluster.wait_leader(but=old)
        self.assertEqual(Streams(leader).values("s"), [1, 2])
        stored = set(Streams(leader).values("load"))
        for value, outcome in answers.items():
            self.assertIn(outcome, ("stored" if value in stored else "rejected", "unknown"), value)
        Streams(old).get(RECORDS + "?consistency=linearizable", 503)
        for servers in (leader.url, f"{old.url},{leader.url}"):
            said = doctor("-s", servers, "doctor")
            self.assertRegex(said, f"{old.node_id} at .* is retired, because its data directory was deleted")
            self.assertEqual(said.count("retired"), 1, said)
            self.assertNotIn("Start it again", said)

    def test_a_renamed_directory_and_a_switched_link_keep_all_records_in_one_place(self):
        link, other = self.dir / "link", self.dir / "other"
        for name, move in (("a", lambda: (self.dir / "a").rename(self.dir / "moved")),
                           ("b", lambda: (link.unlink(), link.symlink_to(other)))):
            (self.dir / name).mkdir()
            link.unlink(missing_ok=True)
            link.symlink_to(self.dir / name)
            (other / "logs/default/streams").mkdir(parents=True, exist_ok=True)
            node = self.enterContext(Node(link, args=["--segment-bytes", "64KiB"])).start()
            self.assertNotIn("--data-dir", doctor("-s", node.url, "doctor"))
            move()
            values = [f"{number}".ljust(20_000) for number in range(20)]
            for value in values:
                Streams(node).append("s", value)
            self.assertIn("--data-dir", doctor("-s", node.wait_idle().url, "doctor"))
            Streams(node).get("/readyz")
            self.assertEqual(node.stop(), 0, node.output())
            self.assertEqual([file for file in other.rglob("*") if file.is_file()], [])
            with Node(self.dir / {"a": "moved", "b": "b"}[name]).start() as again:
                self.assertEqual(Streams(again).values("s"), values)


class WaysOut(RpcCase):
    def test_deleting_the_file_or_a_recovery_ends_a_retirement(self):
        self.start()
        node, file = self.node, self.node.directory / "retired"
        Streams(node).append("s", 1)
        term = Streams(node).get(LOG)["term"]
        for way_out in (file.unlink, lambda: recover(node)):
            node.kill()
            file.touch()  # as on a full disk
            wait_retired(node.spawn().wait_listening(), "the file 'retired'")
            self.assertEqual(Streams(node).append("s", 2, 503)["outcome"], "rejected")
            self.assertEqual(stale_values(Streams(node)), [1])
            log = Streams(node).get(LOG)
            self.assertEqual((log["term"], bool(log["leader"])), (term, False))
            self.assertEqual(node.stop(), 0)
            way_out()
            Streams(node.start()).append("other", 1)
            term = Streams(node).get(LOG)["term"]
        self.assertFalse(file.exists())

    def test_only_replace_declares_the_old_cluster_gone_and_a_drill_is_told_of_webhooks(self):
        self.start("--webhook-allow", "127.0.0.1")
        node = self.node
        url = node.url + "/hook"  # the stream stays empty, so nothing is sent
        Streams(node).call("PUT", path("s"), status=201)
        Streams(node).call("PUT", "/v1/subscriptions/mail", {"stream": "s", "webhook": {"url": url}}, 201)

        def stop():
            cluster_id = Streams(node).get("/v1/cluster")["cluster_id"]
            self.assertEqual(node.stop(), 0)
            return cluster_id
        stop()
        preview, done = recover(node)
        self.assertRegex(preview, r"--confirm (\w+)\n.*\n.*--confirm \1 --replace\n")
        for said in (preview, done):
            self.assertIn(f"mail ({url})", said)
            self.assertIn("--replace", said)
        self.assertEqual(replaced_by(node), [])

        node.start()
        gone = [stop()]
        self.assertNotIn("mail", recover(node, "--replace")[1])
        node.start()
        gone.append(stop())
        recover(node)
        self.assertEqual(replaced_by(node), gone[:1])
        recover(node, "--replace")  # it was forgotten
        self.assertEqual(replaced_by(node.start()), gone)

    def test_replace_only_warns_below_cluster_version_15(self):
        self.start("--max-cluster-version", "14")
        self.assertEqual(self.node.stop(), 0)
        for said in recover(self.node, "--replace"):
            self.assertIn("no effect below cluster version 15", said)
        self.assertEqual(replaced_by(self.node.start()), [])

    def test_sighup_does_not_end_a_node_even_while_it_starts(self):
        node = self.enterContext(Node(self.dir / "n1")).spawn()
        wait_until((node.directory / "lock").exists, PATIENCE_S, node.output)
        node.process.send_signal(signal.SIGHUP)
        node.wait_ready()
        node.process.send_signal(signal.SIGHUP)
        Streams(node).append("s", 1)
        self.assertEqual(node.stop(), 0)


if __name__ == "__main__":
    main()
