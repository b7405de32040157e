#!/usr/bin/env python3
"""Nothing in a bucket is lost or kept by mistake: started copies, recoveries, missing mounts, an emptied bucket."""

import re
import secrets
import shutil
import subprocess

from harness.case import Case, long, main, wait_until
from harness.cluster import Cluster
from harness.node import STEADY_LEADER, Node, cairn, have, recover, start_all
from harness.replicas import frames_of, stores_of
from harness.streams import Streams, path
from harness.uploads import (HEALTHY, PATIENCE_S, SMALL, DirectoryTarget, MinioTarget, history_of, holds, store,
                             wait_history, wait_moved, wait_trouble)

DEADLINE_MS = 2000
ERASING = ("--erase-within-ms", str(DEADLINE_MS))  # it also shortens the wait of a leader, and that of the trash
ERASURE_DELAY = 'cairn_erasure_delay_seconds{log="default"}'
TAKEOVER, DISCARD = "/v1/log/history/takeover", "/v1/log/history/discard"
OLD, NEW, LOST = ([f"{kind} {number}" for number in range(100)] for kind in ("old", "new", "lost"))
MARK = secrets.token_hex(16)
FIRST = {"kept": OLD, "user": [MARK]}


def delete(node, stream):
    """Returns the position that `erased_to` must reach."""
    Streams(node).call("DELETE", path(stream), status=204)
    return Streams(node).get("/v1/log/records?from=latest&consistency=linearizable")["end_position"]


def wait_log(node, condition):
    api = Streams(node)
    return wait_until(lambda: condition(log := api.get("/v1/log")) and log, PATIENCE_S,
                      lambda: f"{api.get('/v1/log')}\n{node.output()}")


def wait_erased(node, end):
    wait_log(node, lambda log: log["erased_to"] >= end)


class BucketCase(Case):
    def setUp(self):
        super().setUp()
        self.target = DirectoryTarget(self.dir / "history")

    def flags(self, *more):
        return [*SMALL, "--history-target", self.target.name, *more]

    def node(self, name, *more):
        return self.enterContext(Node(self.dir / name, args=self.flags(*more), env=self.target.env))

    def cluster(self, *more):
        return self.enterContext(Cluster(self.dir, 3, self.flags(*STEADY_LEADER, *more), env=self.target.env))

    def filled_node(self, *more):
        node = self.node("n1", *more).start()
        wait_moved([node], store(node, FIRST))
        return node.wait_idle()

    def stop(self, *nodes):
        for node in nodes:
            self.assertEqual(node.stop(), 0, node.output())

    def run_cairn(self, *words, code=0):
        done = cairn(*words, env=self.target.env, text=True)
        self.assertEqual(done.returncode, code, done)
        return done.stdout + done.stderr

    def decide(self, node, command, code=0):
        return self.run_cairn("-s", node.url, "history", command, "--yes", code=code)

    def verify(self, node, code=0):
        """Leaves the node stopped, so that its next reads find no cache."""
        self.stop(node)
        return self.run_cairn("verify", node.directory, "--history-target", self.target.name, code=code)

    def wait_gone(self, names):
        self.assertTrue(names)
        wait_until(lambda: not names & self.target.names(), PATIENCE_S, f"the deletion of {names}")

    def assert_erasure_waits(self, node, end):
        """For a whole deadline, in which the leader sweeps three times."""
        late_s = node.metric(ERASURE_DELAY) + DEADLINE_MS / 1000
        log = wait_log(node, lambda log: log["erased_to"] >= end or node.metric(ERASURE_DELAY) > late_s)
        self.assertLess(log["erased_to"], end)

    def objects_with_mark(self):
        if not have("zstd"):
            self.skipTest("zstd is not installed")
        return {name for name in self.target.names() if holds(self.target.get(name), MARK)}


class StartedCopy(BucketCase):
    def copy_of(self, node, *more):
        """Like a snapshot of a running node's disk."""
        node.pause()
        shutil.copytree(node.directory, self.dir / "copy")
        node.resume()
        return self.node("copy", *more)

    def check_original_wins(self, *flags_of_copy):
        original = self.filled_node()
        packs = self.target.packs()
        copy = self.copy_of(original, *flags_of_copy).start()
        store(copy, {"kept": LOST})
        delete(copy, "user")
        wait_until(lambda: history_of(copy)["trouble"] or not packs <= self.target.packs(), PATIENCE_S, copy.output)
        self.assertLessEqual(packs, self.target.packs())
        self.assertFalse(wait_trouble(copy, "catalog-")["writes"])
        self.assertIn("foreign", self.decide(copy, "discard", code=1))
        self.assertIn("catalog-", self.decide(copy, "takeover", code=1))

        # The original needs no help to go on. Its trash waits for longer than the copy's would.
        unknown = self.target.add_unknown_pack()
        wait_history(original, writes=True, trouble=None, foreign=None, unknown=len(self.target.packs() - packs))
        self.decide(original, "discard")
        self.wait_gone({unknown})
        self.assertFalse(history_of(copy)["writes"])
        self.verify(original)
        self.assertEqual(Streams(original.start()).log_by_stream(), FIRST)
        wait_history(original, **HEALTHY)

    def test_a_copy_deletes_nothing_of_a_running_original_and_cannot_take_over(self):
        self.check_original_wins(*ERASING)

    @long
    def test_nor_does_a_copy_with_a_short_retention_in_minio(self):
        self.target = MinioTarget(self)
        self.check_original_wins("--retention-ms", "1s", "--segment-ms", "1s")

    @long
    def test_an_original_that_was_stopped_for_the_copying_wins_if_it_starts_first(self):
        original = self.filled_node()
        self.stop(original)
        shutil.copytree(original.directory, self.dir / "copy")
        original.start()
        copy = self.node("copy", *ERASING).start()
        delete(copy, "kept")
        self.assertFalse(wait_trouble(copy, "catalog-")["writes"])

        packs = self.target.packs()
        self.target.delete("owner")  # both may see that as a takeover
        wait_moved([original], store(original, {"kept": NEW}))
        self.wait_gone(packs)
        wait_history(original, **HEALTHY)
        wait_history(copy, writes=False, taking_over=False)
        self.verify(original)
        self.assertEqual(Streams(original.start()).values("kept"), OLD + NEW)

    @long
    def test_the_catalog_of_a_killed_copy_stops_deletions_but_no_uploads_until_a_takeover(self):
        original = self.filled_node(*ERASING)
        copy, packs = self.copy_of(original), self.target.packs()
        original.pause()
        catalogs = self.target.catalogs()
        copy.start()
        [foreign] = wait_until(lambda: self.target.catalogs() - catalogs, PATIENCE_S, copy.output)
        copy.kill()
        original.resume()
        wait_trouble(original, foreign)
        wait_moved([original], store(original, {"kept": NEW}))
        self.stop(original)
        end = delete(original.start(), "user")
        wait_moved([original], store(original, {"kept": NEW}))
        self.assert_erasure_waits(original, end)
        self.assertLessEqual(packs, self.target.packs())

        self.decide(original, "takeover")
        wait_erased(original, end)
        self.wait_gone({foreign, *packs})
        self.verify(original)
        self.assertEqual(Streams(original.start()).log_by_stream(), {"kept": OLD + NEW + NEW})

    @long
    def test_a_takeover_wins_back_the_packs_that_a_copy_has_merged_while_it_ran_alone(self):
        original = self.filled_node(*ERASING)
        copy, packs = self.copy_of(original, *ERASING), self.target.packs()
        self.stop(original)
        store(copy.start(), {"kept": LOST})
        self.wait_gone(packs)
        self.stop(copy)

        wait_history(original.start(), writes=False, missing=1)
        self.target.delete("owner")
        wait_history(original, writes=True, missing=0, trouble=None)
        self.assertEqual(Streams(original).log_by_stream(), FIRST)
        self.assertFalse(wait_trouble(copy.start(), "catalog-")["writes"])


class Recovery(BucketCase):
    def recover_after(self, lost_write):
        """Returns the last node of three. It was down while lost_write(leader) had its packs rewritten."""
        cluster = self.cluster(*ERASING).start()
        n1, n2, n3 = cluster
        wait_moved(cluster, store(n1, FIRST))
        packs = self.target.packs()
        self.stop(n3)
        lost_write(n1)
        self.wait_gone(packs)
        n1.kill()
        n2.kill()

        recover = [n3.cairnd, "recover", "--data-dir", n3.directory]
        preview = subprocess.run(recover, capture_output=True, text=True, timeout=PATIENCE_S).stdout
        self.assertIn("a takeover", preview)
        subprocess.run([*recover, "--confirm", re.search(r"--confirm (\w+)", preview)[1]], capture_output=True,
                       check=True, timeout=PATIENCE_S)
        return n3

    def test_a_takeover_finds_rewritten_packs_in_minio_and_erasure_waits_for_the_discard(self):
        self.target = MinioTarget(self)
        node = self.recover_after(lambda leader: store(leader, {"kept": LOST}))
        objects = self.target.names()
        api = Streams(node.start())
        moved = store(node, {"kept": NEW})  # at the offsets of the lost records
        end = delete(node, "user")
        self.assertNotIn("trim", wait_trouble(node, "catalog-")["trouble"])
        api.call("POST", DISCARD, {"unknown": wait_history(node, writes=False, missing=1)["unknown"]}, 409)
        api.get(path("kept", "/records?from=0"), 503)
        self.assertEqual(self.target.names(), objects)

        self.decide(node, "takeover")
        self.assertEqual(api.values("kept"), OLD + NEW)
        wait_moved([node], moved)
        self.assert_erasure_waits(node, end)
        unknown = wait_history(node, writes=True, missing=0, trouble=None)["unknown"]
        api.call("POST", DISCARD, {"unknown": unknown + 1}, 409)
        self.assertIn("history discard", self.verify(node, code=1))
        self.assertTrue(self.objects_with_mark())

        self.decide(node.start(), "discard")
        wait_erased(node, end)
        self.verify(node)
        self.assertEqual(self.objects_with_mark(), set())
        self.assertEqual(Streams(node.start()).log_by_stream(), {"kept": OLD + NEW})

    @long
    def test_what_lost_writes_had_removed_is_a_named_hole(self):
        def remove(leader):
            Streams(leader).call("POST", path("kept", "/trim"), {"before_offset": 40}, 200)
            delete(leader, "user")
            wait_moved([leader], store(leader, {"kept": LOST}))
            leader.wait_idle()
        node = self.recover_after(remove).start()
        api = Streams(node)
        api.call("POST", TAKEOVER, status=202)
        self.assertIn("'user'", wait_trouble(node, "'kept' before offset 40")["trouble"])
        self.assertEqual(api.values("kept", 40), OLD[40:])
        for stream in FIRST:
            api.get(path(stream, "/records?from=0"), 503)

        api.call("POST", path("kept", "/trim"), {"before_offset": 40}, 200)
        delete(node, "user")
        self.decide(node, "discard")
        wait_history(node, **HEALTHY)
        self.assertEqual(api.log_by_stream(), {"kept": OLD[40:]})
        self.run_cairn("-s", node.url, "backup", self.dir / "backup")

    @long
    def test_an_erased_pack_that_a_move_brings_back_fails_verify_and_goes_before_erased_to_rises(self):
        node = self.filled_node(*ERASING)
        [pack] = self.target.packs()
        copied_early = self.target.get(pack)
        wait_erased(node, delete(node, "user"))
        self.verify(node)
        self.target.put(pack, copied_early)
        self.assertIn(pack, self.run_cairn("verify", node.directory, "--history-target", self.target.name, code=1))

        # The log deletes each pack a second time. Only after that is it unknown.
        end = delete(node.start(), "kept")
        log = wait_log(node, lambda log: log["erased_to"] >= end or log["history"]["unknown"])
        if log["erased_to"] < end:
            self.decide(node, "discard")
        wait_erased(node, end)
        self.assertNotIn(pack, self.target.packs())


class Proofs(BucketCase):
    """A table with 100 keys is in one pack. Then its cluster forks."""

    def put(self, node, keys, **fields):
        records = [{"key": f"k{key}", **fields} for key in keys]
        Streams(node).call("POST", "/v1/append", {"appends": [{"stream": "table", "records": records}]}, 201)

    def compact(self, node):
        wait_until(lambda: (table := Streams(node).get(path("table")))["compacted_offset"] == table["next_offset"],
                   PATIENCE_S, node.output)

    def fork(self):
        """Returns both nodes, which are stopped."""
        original = self.node("n1", *ERASING).start()
        Streams(original).call("PUT", path("table"), {"compact": True, "compact_within_ms": 1000}, 201)
        self.put(original, range(100), value="old")
        self.compact(original)
        wait_moved([original], store(original, FIRST))
        # Merged packs stay in the trash for a while. A test would take their deletion for that of the table's pack.
        wait_until(lambda: len(self.target.packs()) == 1, PATIENCE_S, lambda: f"one pack in {self.target.names()}")
        self.stop(original.wait_idle())
        shutil.copytree(original.directory, self.dir / "copy")
        return original, self.node("copy", *ERASING)

    def check_refused(self, node):
        missing = wait_history(node.start(), writes=False, missing=bool)["missing"]
        objects = self.target.names()
        self.assertRegex(self.decide(node, "takeover", code=1), "(?s)'table'.*--history.*--accept-gaps")
        wait_history(node, writes=False, taking_over=False, missing=missing, refusal=bool)
        self.assertEqual(self.target.names(), objects)

        Streams(node).call("POST", TAKEOVER, {"accept_gaps": "yes"}, 400)
        self.assertIn("'table'", self.run_cairn("-s", node.url, "history", "takeover", "--yes", "--accept-gaps"))
        wait_history(node, writes=True, refusal=None)
        self.assertEqual(Streams(node).values("kept"), OLD)

    def test_taking_back_a_mistaken_replace_loses_no_keys_unasked(self):
        original, copy = self.fork()
        packs = self.target.packs()
        recover(copy, "--replace")
        self.decide(copy.start(), "takeover")
        self.put(copy, range(50), value="new")
        self.compact(copy)
        wait_until(lambda: packs - self.target.packs(), PATIENCE_S, "the deletion of a pack")
        self.stop(copy.wait_idle())
        self.check_refused(original)

    @long
    def test_a_pack_that_still_has_deleted_keys_neither_revives_them_nor_leaves_a_hole_unasked(self):
        original, copy = self.fork()
        before = {name: self.target.get(name) for name in self.target.names()}
        self.put(original.start(), range(50), tombstone=True)
        self.compact(original)
        self.stop(original)
        for name in self.target.names():  # as if the copy had taken over in time, and discarded these
            self.target.delete(name)
        for name, data in before.items():
            self.target.put(name, data)
        wait_erased(copy.start(), delete(copy, "user"))
        for _ in range(5):  # its catalog must be newer than the original's
            wait_moved([copy], store(copy, {"more": [0]}))
        self.stop(copy.wait_idle())
        self.check_refused(original)

    def test_a_table_that_was_only_rewritten_needs_no_flag(self):
        original, copy = self.fork()
        packs = self.target.packs()
        store(original.start(), {"kept": LOST})
        delete(original, "user")
        wait_until(lambda: packs - self.target.packs(), PATIENCE_S, "the deletion of a pack")
        self.stop(original)
        recover(copy, "--replace")
        self.decide(copy.start(), "takeover")
        self.assertEqual(Streams(copy).values("table"), ["old"] * 100)


class Verify(BucketCase):
    def test_it_counts_more_problems_than_the_log_has_packs(self):
        node = self.filled_node()
        for _ in range(5):
            self.target.add_unknown_pack()
        self.assertIn("Problems found: 5\n", self.verify(node, code=1))


class MissingMount(BucketCase):
    def start_with_own_directories(self, *names):
        cluster = self.cluster("--compress-after-ms", "1s")
        for name in names:
            own = DirectoryTarget(self.dir / f"history-of-{name}")
            cluster[name].args = [own.name if one == self.target.name else one for one in cluster.args]
        end = store(cluster.start()["n1"], FIRST)
        wait_history(cluster["n1"], next_position=lambda position: position >= end)
        for name in names:
            self.assertEqual(wait_trouble(cluster[name], "all nodes share")["local_from"], 0)
        return cluster

    def leave_behind(self, leader, node):
        """Stops the node until it needs a copy of the leader's files. Returns all records."""
        self.stop(node)
        index = frames_of(node.directory / "logs/default")[-1].index
        values = [secrets.token_hex(10_000) for _ in range(15)]
        ends = [store(leader, {"large": [value]}) for value in values]
        wait_history(leader, next_position=lambda position: position >= ends[-1])
        wait_until(lambda: int(stores_of(leader)[0].stem) > index + 1, PATIENCE_S, leader.output)
        return {**FIRST, "large": values}

    def test_with_a_directory_each_the_records_outlast_a_catch_up_and_the_leaders_machine(self):
        cluster = self.start_with_own_directories("n2", "n3")
        n1, n2, n3 = cluster
        records = self.leave_behind(n1, n3)
        self.assertEqual(Streams(n3.start()).log_by_stream(), records)
        n3.wait_metric('cairn_streams_copied_bytes_total{log="default"}', lambda count: count > 0)
        self.assertEqual([history_of(node)["local_from"] for node in cluster], [0, 0, 0])

        self.stop(n1)
        for name in self.target.names():
            self.target.delete(name)
        leader = cluster.wait_leader(but=n1)
        wait_history(leader, writes=False, missing=bool)
        self.assertNotIn("trim", wait_trouble(leader, "--history-target")["trouble"])
        for node in (n2, n3):
            self.assertEqual(Streams(node).log_by_stream(), records)

    @long
    def test_a_takeover_then_uploads_the_records_to_a_shared_directory(self):
        cluster = self.start_with_own_directories("n2", "n3")
        end = history_of(cluster["n1"])["next_position"]
        self.stop(*cluster)
        self.target = DirectoryTarget(self.dir / "shared")
        for node in cluster:
            node.args = self.flags()
        start_all(cluster)
        self.decide(cluster.followers()[0], "takeover")
        wait_moved(cluster, end)
        for node in cluster:
            self.assertEqual(Streams(node).log_by_stream(), FIRST)

    @long
    def test_one_member_without_the_mount_keeps_its_records_and_catches_up_once_it_has_it(self):
        n1, _, n3 = self.start_with_own_directories("n3")
        records = self.leave_behind(n1, n3)
        n3.spawn().wait_listening()
        wait_until(lambda: "cannot copy" in n3.output() or history_of(n3)["local_from"], PATIENCE_S, n3.output)
        self.assertEqual(history_of(n3)["local_from"], 0)
        self.stop(n3)
        n3.args = n1.args
        wait_moved([n3.start()], history_of(n1)["next_position"])
        self.assertEqual(Streams(n3).log_by_stream(), records)

    @long
    def test_a_leader_that_has_once_claimed_its_own_directory_moves_no_pack_there(self):
        own, cluster = DirectoryTarget(self.dir / "own"), self.cluster(*ERASING)
        n1, n2, n3 = cluster
        n1.args = [own.name if one == self.target.name else one for one in cluster.args]
        cluster.start()

        def lead(node):
            wait_until(lambda: cluster.command("cluster", "transfer-leader", node.node_id).returncode == 0, PATIENCE_S,
                       cluster.said)
            return node
        wait_history(n1, writes=True)
        wait_moved([n2, n3], store(lead(n2), FIRST))
        lead(n1)
        self.assert_erasure_waits(n1, delete(n1, "user"))
        self.assertEqual(own.packs(), set())
        wait_history(lead(n2), **HEALTHY)
        self.assertEqual(Streams(n2).log_by_stream(), {"kept": OLD})
        self.stop(n1, n3)
        self.verify(n2)

    @long
    def test_a_node_that_starts_without_its_mount_gives_up_nothing_and_writes_nothing(self):
        node = self.filled_node(*ERASING)
        self.stop(node)
        mount = self.target.folder.rename(self.dir / "unmounted")
        end = delete(node.start(), "user")
        self.assertNotIn("trim", wait_trouble(node, self.target.name)["trouble"])
        self.target.folder.mkdir()  # an empty mount point
        wait_history(node, writes=False, missing=1)
        self.assert_erasure_waits(node, end)
        self.assertEqual(self.target.names(), set())

        mount.rename(self.target.folder)
        wait_erased(node, end)
        wait_history(node, **HEALTHY)
        self.assertEqual(Streams(node).log_by_stream(), {"kept": OLD})


class EmptiedBucket(BucketCase):
    def check_way_out(self, leader, nodes):
        leader.pause()
        for name in self.target.names():
            self.target.delete(name)
        leader.resume()
        moved = store(leader, {"kept": NEW})
        wait_history(leader, missing=1, trouble=lambda text: "'kept' before offset 100" in (text or ""))
        Streams(leader).call("POST", DISCARD, {"unknown": 0}, 409)

        Streams(leader).call("POST", path("kept", "/trim"), {"before_offset": 100}, 200)
        wait_erased(leader, delete(leader, "user"))
        wait_moved(nodes, moved)
        wait_history(leader, **HEALTHY)
        for node in nodes:
            self.assertEqual(Streams(node).log_by_stream(), {"kept": NEW})
            wait_history(node, trouble=None)
        self.run_cairn("-s", leader.url, "backup", self.dir / "backup")
        self.verify(leader)

    def test_accepting_the_loss_brings_back_uploads_erasure_backups_and_the_log(self):
        node = self.filled_node(*ERASING)
        self.check_way_out(node, [node])

    def remove_all_without_the_mount(self):
        """Returns the node, the mount, and the end of some later records."""
        node = self.filled_node()
        node.pause()
        mount = self.target.folder.rename(self.dir / "unmounted")
        self.target.folder.mkdir()  # an empty mount point
        node.resume()
        wait_history(node, writes=False, missing=1)
        Streams(node).call("POST", path("kept", "/trim"), {"before_offset": 100}, 200)
        delete(node, "user")
        end = store(node, {"live": NEW})
        last = Streams(node).get("/v1/removals")["removals"][0]
        shown = wait_history(node, trouble=lambda text: "no live records" in (text or "") or self.target.names())
        self.assertEqual(self.target.names(), set())
        self.assertIn(last["until"][:16], shown["trouble"])
        self.assertIn("undo_ms 0", shown["trouble"])
        return node, mount, end

    def test_a_deletion_while_the_mount_is_away_uploads_nothing_to_the_mount_point(self):
        node, mount, end = self.remove_all_without_the_mount()
        node.wait_metric('cairn_history_delay_seconds{log="default"}', lambda seconds: seconds > 3)
        mount.rename(self.target.folder)  # fails unless that is empty
        wait_moved([node], end)
        self.run_cairn("-s", node.url, "undo", "user")
        self.run_cairn("-s", node.url, "undo", "kept", "--as", "old")
        self.assertEqual([Streams(node).values(name) for name in ("user", "old", "live")], [[MARK], OLD, NEW])

    def test_without_undo_an_emptied_bucket_is_claimed_at_once(self):
        node, _, end = self.remove_all_without_the_mount()
        self.run_cairn("-s", node.url, "settings", "set", "undo_ms", "0")
        wait_moved([node], end)
        wait_history(node, **HEALTHY)
        self.assertEqual(Streams(node).log_by_stream(), {"live": NEW})

    def test_a_wrong_target_ends_no_undo(self):
        node = self.filled_node()
        delete(node, "kept")
        self.stop(node)
        right, self.target = self.target, DirectoryTarget(self.dir / "wrong")
        self.target.folder.mkdir(exist_ok=True)
        node = self.node("n1").start()
        delete(node, "user")
        wait_trouble(node, "'cairn undo' may still need")
        self.stop(node)
        self.target = right
        node = self.node("n1").start()
        for name, values in FIRST.items():
            self.run_cairn("-s", node.url, "undo", name)
            self.assertEqual(Streams(node).values(name), values)

    @long
    def test_so_it_does_for_three_nodes_and_minio(self):
        self.target = MinioTarget(self)
        cluster = self.cluster(*ERASING).start()
        wait_moved(cluster, store(cluster["n1"], FIRST))
        self.check_way_out(cluster.wait_leader().wait_idle(), cluster)


if __name__ == "__main__":
    main()
