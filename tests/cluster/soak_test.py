#!/usr/bin/env python3
"""soak_test.py [--minutes M] [--seed S] [--nodes N] [--only FAULT,FAULT] [--compression] [--bucket] [--undo-ms T]
soak_test.py --days D [--minutes M] [--seed S] [--pace ROUNDS_A_SECOND]

Injects the faults of harness/faults/{nodes,space}.py in random order, under light load on every node, and prints
the seed. The cluster is repaired after each fault. At the end the whole history is checked, and a backup is restored
into a new cluster and compared. A run with fewer than 1,000 acknowledged appends or without a change of leader proves
nothing, and fails. With --compression, the nodes also compress and erase every few seconds. With --bucket, they
move their records to MinIO, and the faults are those of harness/faults/bucket.py.

A stream is deleted or trimmed before each fault, and `cairn undo` must bring it back afterwards, unless the removal has
ended. With a short --undo-ms, such as 10s, removals end and their space is freed during the faults.

With --days, it looks for leaks instead. The clocks move through that many days, while the live data stays the same and
one node never restarts. See "A long life" in docs/internals/testing.md.
"""

import argparse
import sys
import time
from datetime import datetime

from harness.case import Case, choose_seed
from harness.cluster_case import ClusterCase, main, say
from harness.faults.bucket import BucketFaults
from harness.faults.nodes import wait_free_of_faults
from harness.faults.space import PATIENCE_S, SpaceFaults
from harness.long_life import LongLife
from harness.node import Node, cairn
from harness.stream_load import StreamLoad
from harness.streams import Streams
from harness.undo_drill import UndoDrill
from harness.workload import read_all

options = argparse.Namespace(minutes=1.0, seed=None, nodes=3, only=None, compression=False, bucket=False,
                             undo_ms=None)
COMPRESSION = ("--compress-after-ms", "10s", "--erase-within-ms", "30s")


class Soak(ClusterCase):
    args = ("--segment-bytes", str(1 << 20), "--scrub-interval", "5s")
    least_terms = 2

    def test_every_fault(self):
        say(f"  soak: seed {self.seed}, {options.minutes} minutes, {options.nodes} nodes")
        faults = self.faults = (BucketFaults if options.bucket else SpaceFaults)(self, options.nodes)
        for missing in faults.left_out:
            say(f"  soak: LEFT OUT, {missing}")
        names = options.only.split(",") if options.only else faults.all()
        args = (*self.args, *(COMPRESSION if options.compression else ()), *(faults.args if options.bucket else ()))
        args += ("--undo-ms", options.undo_ms) if options.undo_ms else ()
        self.begin(faults.make_cluster(options.nodes, args), pace_s=0.05, ranges=options.nodes, batch_max=6,
                   value_bytes=120)
        streams = StreamLoad(self.cluster, self.seed)
        self.addCleanup(streams.stop)
        undos = UndoDrill(faults)
        begun = time.monotonic()
        deck, number = [], 0
        while time.monotonic() - begun < options.minutes * 60:
            if not deck:  # use every fault once before repeating any
                deck = self.rng.sample(names, len(names))
            name = deck.pop()
            number += 1
            say(f"  soak: {time.monotonic() - begun:6.1f} s  #{number} {name}")
            with undos.around():
                faults.run(name)
                wait_free_of_faults(self)
        say(f"  soak: faults {faults.done}")
        say(f"  soak: {undos.conclude()}")
        say(f"  soak: {streams.conclude()}")
        if options.bucket:
            history = faults.wait_history()
            say(f"  soak: history {history}")
            self.assertGreater(history["local_from"], 0, "no record has left the leader's disk")
        self.conclude()
        say(f"  soak: CLEAN after {number} faults; seed {self.seed}")

    def end_all(self, nodes, final_check, end):
        self.assert_backup_restores(nodes[0])
        super().end_all(nodes, final_check, end)

    def assert_backup_restores(self, old):
        """`old` has passed the checks of the history, so the new cluster must equal it."""
        self.faults.backup()
        began = time.time()

        def records(node):
            # The restore replaces times that a wrong clock has put into the future.
            return [(one["offset"], one.get("key"), one["value"],
                     min(began, datetime.fromisoformat(one["timestamp"]).timestamp()))
                    for one in read_all(node.http_address)]
        with Node(self.dir / "restored").start(PATIENCE_S) as new:
            done = cairn("--server", new.url, "--retry", PATIENCE_S, "restore", self.faults.target, "--clamp-times",
                         "--no-retention", timeout_s=2 * PATIENCE_S)
            self.assertEqual(done.returncode, 0, done.stderr)
            expected = records(old)
            self.assertTrue(records(new) == expected, "the restored stream 'default' differs")
            streams = Streams(old, PATIENCE_S).log_by_stream("soak/")
            self.assertTrue(Streams(new, PATIENCE_S).log_by_stream("soak/") == streams, "restored streams differ")
        say(f"  soak: the backup gave back {len(expected)} records and {len(streams)} more streams")


class Life(Case):
    def test_nothing_grows_at_constant_live_data(self):
        say(f"  soak: seed {Soak.seed}, {options.days} days in {options.minutes} minutes")
        self.assertEqual(LongLife(self, Soak.seed).run(options.minutes, options.days, options.pace), [])


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, help="with it, the default seed is random")
    parser.add_argument("--seed", type=int)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--only")
    parser.add_argument("--compression", "--history", action="store_true")
    parser.add_argument("--bucket", action="store_true")
    parser.add_argument("--undo-ms")
    parser.add_argument("--days", type=int)
    parser.add_argument("--pace", type=float, default=0.5, help="with --days: rounds of the load a second")
    options, rest = parser.parse_known_args()
    if options.days is not None:
        if not 5 <= options.days <= 360 or options.pace <= 0:
            parser.error("--days must be from 5 to 360, because the certificates last a year, and --pace above 0")
        if options.nodes != 3 or options.only or options.undo_ms:
            parser.error("--days cannot be combined with --nodes, --only or --undo-ms")
    Soak.seed = choose_seed(options.seed, soak=options.minutes is not None)
    options.minutes = options.minutes or 1.0
    sys.argv[1:] = [*rest, "Life" if options.days else "Soak"]
    main()
