#!/usr/bin/env python3
"""fdatasync fails or is slow (sync_shim.c). The node never acknowledges wrongly, exits clearly and does not hang."""

import json
import re
import threading
from concurrent.futures import ThreadPoolExecutor

from harness.case import Case, long, main, wait_until
from harness.history import OK, REJECTED, UNKNOWN, History, check
from harness.node import cairn
from harness.shim import Shim, ShimmedNode
from harness.workload import RECORDS, Workload, append, read_values


class SyncFails(Case):
    def test_a_failed_sync_is_never_a_success_and_ends_the_node(self):
        shim = Shim(self.dir)
        history = History()
        with ShimmedNode(self.dir / "n1", shim).start() as node, node.client() as client:
            # Soon after its start the node logs its HTTP address. That entry must not get the failed sync.
            [store] = node.directory.glob("logs/default/*.store")
            address = node.url.removeprefix("http://").encode()
            wait_until(lambda: address in store.read_bytes(), 60, "the node's own entry")
            for i in range(20):
                entry, _ = append(client, history, [f"before-{i}"])
                self.assertEqual(entry.outcome, OK)
            shim.say("eio .store 1")
            entry, response = append(client, history, ["the one whose sync fails"])
            self.assertEqual(entry.outcome, UNKNOWN, response)
            if response is not None:
                self.assertEqual(response.json()["outcome"], "unknown")
                self.assertIn(response.status, (500, 503, 504))
            after, response = append(client, history, ["after it"])
            self.assertNotEqual(after.outcome, OK, response)
            code = node.wait(60)
            self.assertNotIn(code, (0, -6, -11), node.output())
            said = node.output()
            self.assertRegex(said.lower(), r"(sync|input/output error)")
            self.assertIn(".store", said)
            self.note(f"exit code {code}: {said.strip().splitlines()[-1]}")
            [dump] = (self.dir / "n1").glob("recorder-*.dump")
            self.assertIn(f"cairn replay {dump}", said)
            lines = cairn("replay", dump, text=True)
            self.assertEqual(lines.returncode, 0, lines.stderr)
            self.assertRegex(lines.stdout, r"written .*Z: .*(sync|Input/output error)", "why it was written")
            steps = cairn("replay", dump, "-o", "json", text=True).stdout.splitlines()
            self.assertEqual({bool(json.loads(step)["mismatch"]) for step in steps}, {False})
            shim.say("ok")
            node.start()
            self.assertEqual(check(history, read_values(node.http_address)), [])
            with node.client() as again:
                self.assertEqual(append(again, history, ["works again"])[0].outcome, OK)
            self.assertEqual(node.stop(), 0)

    def test_it_fails_under_load(self):
        shim = Shim(self.dir)
        history = History()
        load = Workload(history, seed=6)
        with ShimmedNode(self.dir / "n1", shim) as node:
            node.start()
            load.start(node.http_address)
            for life in range(3):
                goal = history.count(OK) + 100
                wait_until(lambda: history.count(OK) >= goal or load.errors, 60, lambda: f"load: {load.statuses}")
                shim.say(f"eio .store {7 + life}")
                self.assertNotIn(node.wait(20), (0, -6, -11), node.output())
                load.door.shut()
                shim.say("ok")
                node.start()
                load.door.open(node.http_address)
            load.stop()
            self.assertEqual(check(history, read_values(node.http_address)), [])
            self.note(f"{history.count(OK)} acknowledged, {history.count(UNKNOWN)} unknown, answers {load.statuses}")

    def test_the_directory_of_a_new_segment_cannot_be_lost_silently(self):
        """The mark and the hard state are synced too. Their failures must not count as success."""
        for suffix in (".mark", ".store"):
            with self.subTest(suffix=suffix):
                shim = Shim(self.dir)
                folder = self.dir / f"n{suffix}"
                history = History()
                with ShimmedNode(folder, shim, args=["--segment-bytes", "65536"]).start() as node:
                    shim.say(f"eio {suffix} 2")
                    with node.client() as client:
                        for i in range(300):
                            entry, _ = append(client, history, [f"{i}-" + "y" * 2000])
                            if entry.outcome != OK:
                                break
                    if not node.alive() or entry.outcome != OK:
                        self.assertNotIn(node.wait(60), (0, -6, -11), node.output())
                    shim.say("ok")
                    node.kill()
                    node.start()
                    self.assertEqual(check(history, read_values(node.http_address)), [])


class SyncIsSlow(Case):
    SLOW_MS = 300

    def test_one_sync_covers_all_that_waited(self):
        shim = Shim(self.dir)
        history = History()
        clients = 32
        with ShimmedNode(self.dir / "n1", shim).start() as node:
            with node.client() as client:
                append(client, history, ["warm"])
            shim.say(f"slow .store {self.SLOW_MS}")

            def write(number):
                with node.client() as own:
                    for i in range(3):
                        self.assertEqual(append(own, history, [f"{number}/{i}"])[0].outcome, OK)
            threads = [threading.Thread(target=write, args=(n,)) for n in range(clients)]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
            self.assertEqual(history.count(OK), 1 + 3 * clients)
            self.assertLessEqual(shim.calls(), 12, "appends that waited did not share a sync")
            shim.say("ok")
            self.assertEqual(check(history, read_values(node.http_address)), [])

    def test_health_checks_and_reads_do_not_wait_for_a_sync(self):
        shim = Shim(self.dir)
        with ShimmedNode(self.dir / "n1", shim).start() as node, node.client() as client:
            append(client, History(), ["warm"])
            shim.say("hold .store 1")
            append(client, History(), ["held"], timeout_ms=200)
            wait_until(shim.calls, 60, "the sync has begun")
            ready = client.get("/readyz")
            # On a slow machine, the sync may count as hung by now.
            self.assertTrue(ready.status == 200 or re.search(rb"not returned for ([5-9]|\d\d+) s", ready.body), ready)
            self.assertEqual(client.get("/livez").status, 200)
            self.assertEqual(client.get(f"{RECORDS}/0").status, 200)

    def test_a_single_node_keeps_its_leadership_and_its_append_through_a_stuck_write(self):
        shim = Shim(self.dir)
        with ShimmedNode(self.dir / "n1", shim).start() as node, node.client(90) as client:
            pool = self.enterContext(ThreadPoolExecutor())
            append(client, History(), ["warm"])
            node.wait_idle()
            shim.say("hold .store 1")
            held = pool.submit(append, client, History(), ["held"], timeout_ms=60000)
            wait_until(lambda: "a disk write is stuck" in node.output(), 60, node.output)
            node.wait_metric('cairn_log_unready{log="default"}', 1)
            with node.client() as other:
                ready = other.get("/readyz")
                self.assertEqual((ready.status, b"has not returned" in ready.body), (503, True), ready)
                self.assertIn(append(other, History(), ["late"], timeout_ms=200)[1].status, (503, 504))
            shim.say("ok")
            entry, response = held.result()
            self.assertEqual(entry.outcome, OK, response)

    def test_a_deadline_passes_as_unknown_and_the_record_may_come_later(self):
        shim = Shim(self.dir)
        history = History()
        with ShimmedNode(self.dir / "n1", shim).start() as node, node.client() as client:
            append(client, history, ["warm"])
            shim.say("hold .store 1")
            # On a busy machine the deadline can pass before the write begins, and nothing is stored.
            for attempt in range(50):
                entry, response = append(client, history, [f"late {attempt}"], timeout_ms=200)
                if response.status != 503:
                    break
            self.assertEqual(entry.outcome, UNKNOWN, response)
            self.assertEqual((response.status, response.json()["outcome"]), (504, "unknown"), response)
            shim.say("ok")
            wait_until(lambda: client.get(f"{RECORDS}/1").status == 200, 60, "the late record")
            entry, _ = append(client, history, ["next"])
            self.assertEqual((entry.outcome, entry.base), (OK, 2))
            self.assertEqual(check(history, read_values(node.http_address)), [])

    @long
    def test_what_is_too_much_is_refused_and_never_held_without_limit(self):
        shim = Shim(self.dir)
        history = History()
        with ShimmedNode(self.dir / "n1", shim).start() as node:
            with node.client() as client:
                append(client, history, ["warm"])
            base = node.rss_bytes()
            shim.say("slow .store 1000")
            value, outcomes = "z" * 900_000, []

            def write(number):
                with node.client() as own:
                    for i in range(4):
                        entry, response = append(own, history, [f"{number}/{i}/{value}"], timeout_ms=20000)
                        outcomes.append((entry.outcome, response and response.status))
            threads = [threading.Thread(target=write, args=(n,)) for n in range(64)]
            for thread in threads:
                thread.start()
            most = base
            while any(thread.is_alive() for thread in threads):
                most = max(most, node.rss_bytes())
                threads[0].join(0.05)
            self.note(f"RSS {base >> 20} MB, at most {most >> 20} MB; outcomes "
                      f"{ {kind: outcomes.count(kind) for kind in set(outcomes)} }")
            self.assertLess(most - base, 600 << 20)
            self.assertLessEqual({kind for kind, _ in outcomes}, {OK, REJECTED, UNKNOWN})
            shim.say("ok")
            self.assertEqual(check(history, read_values(node.http_address)), [])


if __name__ == "__main__":
    main()
