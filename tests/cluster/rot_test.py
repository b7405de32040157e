#!/usr/bin/env python3
"""Damage on several disks at once. Clients notice nothing as long as each frame has one good copy."""

import os

from harness.cluster import STREAM, Cluster
from harness.cluster_case import Case, main, wait_until
from harness.faults import leaders
from harness.node import cairn, start_all
from harness.replicas import Place, places_in, places_of, stores_of
from harness.workload import RECORDS, read_all

VALUES = [f"{number}/" + "x" * 4000 for number in range(70)]
IN_HEADER, IN_PAYLOAD = 30, 500


class Rot(Case):
    def begin(self, scrub_interval="0"):
        self.cluster = Cluster(self.dir, 3, ("--segment-bytes", "65536", "--scrub-interval", scrub_interval))
        self.addCleanup(self.cluster.__exit__)
        self.cluster.start()
        with self.cluster.wait_leader().client() as client:
            for number, value in enumerate(VALUES):
                headers = {"Content-Type": "text/plain", "Idempotency-Key": str(number)}
                wait_until(lambda: client.request("POST", RECORDS, headers, value.encode()).status == 201, 30, "201")
        self.wait_complete()
        return list(self.cluster)

    def wait_complete(self):
        for node in self.cluster:
            wait_until(lambda: (node.ask(STREAM) or {}).get("next_offset") == len(VALUES), 60, self.cluster.said)

    def damage_each_node(self, first_byte=IN_PAYLOAD):
        for node, offset, byte in zip(self.cluster, (5, 25, 45), (first_byte, IN_PAYLOAD, IN_PAYLOAD)):
            places_of(node)[offset].flip(byte)

    def disk_events(self, node):
        return [event["fields"]["state"] for event in node.ask("/v1/events?follow=false&kind=disk")["events"]]

    def segment_states(self, node):
        actors = node.ask("/v1/actors")["actors"]
        return {actor["state"].split(",")[0] for actor in actors if actor["kind"] == "segment"}

    def assert_intact(self):
        self.wait_complete()
        for node in self.cluster:
            self.assertEqual([record["value"] for record in read_all(node.http_address)], VALUES)
        for node in self.cluster:
            self.assertEqual(node.stop(), 0, node.output())
            verified = cairn("verify", node.directory)
            self.assertEqual(verified.returncode, 0, verified.stdout + verified.stderr)

    def test_reads_wait_for_the_repair(self):
        nodes = self.begin()
        self.damage_each_node()
        for node in nodes:
            with node.client() as client:
                self.assertEqual([record["value"] for record in client.get(RECORDS).json()["records"]], VALUES)
            node.wait_metric('cairn_log_repaired_entries_total{log="default"}', 1)
            self.assertEqual(self.disk_events(node), ["damaged", "repaired"])
            wait_until(lambda: self.segment_states(node) == {"closed", "open"}, 30, "healthy segments")
        self.assert_intact()

    def test_a_leader_repairs_itself_for_a_new_node(self):
        nodes = self.begin()
        for node in nodes:  # so that no entries are in memory
            self.assertEqual(node.stop(), 0)
        start_all(nodes)
        self.damage_each_node()
        self.cluster.make().start()
        self.cluster.wait_voters([node.node_id for node in self.cluster])
        self.assertTrue(any("repaired" in self.disk_events(node) for node in nodes))
        self.assert_intact()

    def test_a_missing_segment_is_fetched_again(self):
        node = self.begin()[1]
        self.assertEqual(node.stop(), 0)
        start_all([node])  # so that the file is not open
        stores_of(node)[1].unlink()
        self.assert_intact()

    def test_scrubbing_finds_what_nobody_reads(self):
        nodes = self.begin("1s")
        self.damage_each_node(IN_HEADER)  # reads of records do not need the header
        for node in nodes:
            wait_until(lambda: "repaired" in self.disk_events(node), 60, node.output)
        self.assert_intact()

    def test_nodes_whose_logs_do_not_open_repair_each_other(self):
        nodes = self.begin()
        for node in nodes:
            node.kill()
        places_of(nodes[0])[len(VALUES) - 1].flip(IN_HEADER)
        places_in(stores_of(nodes[0])[0])[-1].flip(IN_HEADER)
        places_of(nodes[1])[len(VALUES) - 2].flip(IN_PAYLOAD)
        os.truncate(stores_of(nodes[2])[1], 30000)
        for node, byte in zip(nodes, (3, 20, 50)):
            Place(stores_of(node)[2], 0, 64, 0).flip(byte)  # the file header
        start_all(nodes)
        self.assert_intact()

    def test_without_a_good_copy_only_the_damaged_record_is_refused(self):
        first, second, third = self.begin()
        for node in self.cluster:
            places_of(node)[20].flip(IN_PAYLOAD)
        for node in (first, second):
            places_of(node)[40].flip(IN_PAYLOAD)
        with first.client() as client:
            lost = client.get(f"{RECORDS}/20")
            self.assertEqual((lost.status, lost.json()["code"]), (500, "corruption"))
            self.assertIn("position 20", lost.json()["detail"])
            self.assertEqual(client.get(f"{RECORDS}?limit=25").json()["next_offset"], 20)
            self.assertEqual(client.get(f"{RECORDS}?limit=25&from_time=0").json()["next_offset"], 20)
            self.assertEqual(client.get(f"{RECORDS}/21").status, 200)
            places_of(first)[22].flip(IN_PAYLOAD)  # new damage beside the known one
            self.assertEqual(client.get(f"{RECORDS}/22").status, 200)
            third.pause()
            self.assertEqual(client.get(f"{RECORDS}/40").status, 503)
            third.resume()
            wait_until(lambda: client.get(f"{RECORDS}/40").status == 200, 60, first.output)
        leaders.transfer(self.cluster)
        for node in self.cluster:
            with node.client() as client:
                wait_until(lambda: client.get(f"{RECORDS}/20").json()["code"] == "corruption", 60, node.output)
                self.assertEqual(client.get(f"{RECORDS}/21").json()["value"], VALUES[21])


if __name__ == "__main__":
    main()
