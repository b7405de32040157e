"""The Python client on three nodes, while leaders are killed."""

from python_support import LIMIT_S, SMALL, Background, values

import asyncio
import itertools
import threading
from collections import defaultdict

import cairn
from harness.case import Case, main, wait_until
from harness.cluster import Cluster, Member

STREAMS = 5


def by_stream(pairs):
    found = defaultdict(list)
    for stream, value in pairs:
        found[stream].append(value)
    return found


class Failover(Case):
    def test_appends_follows_and_work_happen_once_and_in_order(self):
        cluster = self.enterContext(Cluster(self.dir, args=SMALL)).start()
        # Each client begins at the leader, so that the kill breaks its connections too.
        servers = [node.http for node in (cluster.wait_leader(), *cluster.followers())]
        client = self.enterContext(cairn.Client(servers, retry_for=LIMIT_S))
        client.create_subscription("copy", prefix="in/", lease_ms=2000, retry_ms=10, max_attempts=1000)
        enough, stop = threading.Event(), threading.Event()
        self.addCleanup(enough.set)
        self.addCleanup(stop.set)
        sent, followed, logged, worked = [], [], [], []

        def append():
            for n in itertools.takewhile(lambda _: not enough.is_set(), itertools.count()):
                self.assertEqual(client.append("in/single", n, expected_offset=n if n % 2 else None).offset, n)
                sent.append(("in/single", n))

        def produce():
            with client.producer() as producer:
                for n in itertools.takewhile(lambda _: not enough.is_set(), itertools.count()):
                    producer.send(f"in/{n % STREAMS}", n)
                    sent.append((f"in/{n % STREAMS}", n))
                    if n % 7 == 0:
                        producer.flush()

        def copy(job):
            worked.append(job)
            return cairn.Append(f"out/{job.stream}", job.value)

        async def follow_and_work():
            async def handle(job):
                return copy(job)
            async with cairn.AsyncClient(servers, retry_for=LIMIT_S) as other:
                worker = asyncio.create_task(other.work("copy", handle, batch=20, concurrency=2))
                async for record in other.follow_log("in/", cursor="log"):
                    if record.value == "end":
                        break
                    logged.append((record.stream, record.value))
                worker.cancel()
                await asyncio.wait([worker])

        def follow():
            for record in itertools.takewhile(lambda one: one.value != "end", client.follow("in/single", cursor="c")):
                followed.append(record.value)

        writers = [Background(append), Background(produce)]
        readers = [Background(follow), Background(asyncio.run, follow_and_work()),
                   Background(client.work, "copy", copy, batch=20, concurrency=2, stop=stop)]

        def wait_for_progress():
            marks = [(one, len(one) + 10) for one in (sent, followed, logged, worked)]
            wait_until(lambda: any(not one.is_alive() and not one.result() for one in writers + readers) or
                       all(len(one) >= mark for one, mark in marks), LIMIT_S, cluster.said)
        for _ in range(2):
            wait_for_progress()
            leader = cluster.wait_leader()
            leader.kill()
            cluster.wait_leader(but=leader)
            wait_for_progress()
            cluster.restart(leader)
        enough.set()
        for writer in writers:
            writer.result()
        client.append("in/single", "end")
        stop.set()
        for reader in readers:
            reader.result()
        Background(client.work, "copy", copy, batch=1000, until_idle=True).result()

        wanted = by_stream(sent)
        self.assertEqual((followed, by_stream(logged)), (wanted["in/single"], wanted))
        wanted["in/single"].append("end")
        for prefix in ("", "out/"):
            self.assertEqual({stream: values(client.read(prefix + stream)) for stream in wanted}, wanted)
        self.note(f"{len(sent) + 1} records, {len(worked)} handler calls")

        # A node that hangs still accepts connections.
        hung = cluster.followers()[0]
        hung.pause()
        with cairn.Client([hung.http, *servers], timeout=1, retry_for=LIMIT_S) as other:
            self.assertEqual(other.append("after", 1).offset, 0)

    def test_readers_writers_and_workers_leave_a_retired_node(self):
        cluster = self.enterContext(Cluster(self.dir, 2, SMALL)).start()
        first, gone = cluster
        writer, reader, follower, worker = (
            self.enterContext(cairn.Client([gone.http, first.http], retry_for=LIMIT_S)) for _ in range(4))
        writer.append("s", 0)
        writer.create_subscription("jobs", stream="s")
        worked, stop = [], threading.Event()
        self.addCleanup(stop.set)
        working = Background(worker.work, "jobs", lambda job: worked.append(job.value), stop=stop)
        following = follower.follow("s", limit=2)
        self.assertEqual(next(following).value, 0)
        self.assertEqual(cluster.remove("n2").status, 200)
        gone.wait_metric('cairn_node_retired{cause="removed"}', 1)
        self.assertEqual(writer.append("s", 1).offset, 1)
        self.assertEqual((values(reader.read("s")), values(following)), ([0, 1], [1]))
        wait_until(lambda: 1 in worked, LIMIT_S, cluster.said)
        stop.set()
        working.result()  # its warnings go to the logger that is checked below
        with cairn.Client([gone.http, first.http]) as client:
            self.assertEqual(values(client.read("s", stale=True)), [0, 1])
            self.assertEqual(client.stream("s", stale=True).next_offset, 2)
        with cairn.Client(gone.http) as client, self.assertLogs("cairn") as logs:
            self.assertEqual([client.stream("s", stale=True).next_offset for _ in range(2)], [1, 1])
        self.assertEqual(["retired" in line for line in logs.output], [True])

    def test_a_standby_serves_reads_and_stale_ones_without_the_first_site(self):
        east = self.enterContext(Member(self.dir / "east", "east")).start()
        west = self.enterContext(Member(self.dir / "west", "west", join=[east.peer], args=["--standby"])).start()
        client = self.enterContext(cairn.Client(west.url))
        client.append("s", 1)
        self.assertEqual(values(client.read("s")), [1])
        east.kill()
        for read in (client.read, client.read_log, client.follow, client.follow_log):
            self.assertEqual(values(read("s", limit=1, stale=True)), [1])
        self.assertEqual(values(client.read("s", 1, stale=True)), [])


if __name__ == "__main__":
    main()
