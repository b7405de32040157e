#!/usr/bin/env python3
"""A name or number that means something else than it seems keeps its meaning, but gets a warning."""

import json
import re
import shlex

from harness.case import main
from harness.kafka.case import WireCase
from harness.kafka.member import Member
from harness.kafka.wire import Error
from harness.node import cairn
from harness.streams import Streams, path
from harness.subscriptions import Subscription


class Commands(WireCase):
    """In a line, @ stands for the topic of the test, which has three partitions."""
    partitions = 3

    def setUp(self):
        super().setUp()
        self.api = Streams(self.node)

    def run_cairn(self, line, code=0, data=b""):
        done = cairn("--server", self.node.url, *shlex.split(line.replace("@", self.name)), cwd=self.dir, input=data)
        self.assertEqual(done.returncode, code, (line, done.stderr))
        return done

    def said(self, line, code=0):
        return self.run_cairn(line, code).stderr.decode().replace(self.name, "@")

    def printed(self, line):
        return self.run_cairn(line).stdout.decode().replace(self.name, "@")

    def fill(self, *streams):
        for stream in streams:
            self.run_cairn(f"append --stream {stream}", data=b"1\n2\n3\n4\n")

    def next_offset_of(self, subscription):
        leases = Subscription(self.node, self.name + subscription).pull()
        return leases[0]["records"][0]["offset"] if leases else None

    def test_a_subscription_starts_at_an_offset_only_if_asked_to(self):
        self.fill("@~2", "@~1", "@", "@~1")
        self.assertIn("--from offset:3", self.said("subscriptions create @a --stream @~1 --from 3"))
        self.assertEqual(self.next_offset_of("a"), 0)
        self.assertEqual(self.said("subscriptions create @b --stream @~1 --from position:3"), "")
        self.assertEqual(self.said("subscriptions create @c --stream @~1 --from offset:6"), "")
        self.assertEqual(self.next_offset_of("c"), 6)
        for offset in (3, 4, 0, 7, 8):
            self.run_cairn(f"subscriptions seek @c --from offset:{offset}")
            self.assertEqual(self.next_offset_of("c"), None if offset == 8 else offset)
        self.assertIn("--from offset:2", self.said("subscriptions seek @c --from 2"))
        self.assertIn("9", self.said("subscriptions seek @c --from offset:9", 1))
        self.assertIn("one stream", self.said("subscriptions create @d --topic @ --from offset:1", 2))
        self.run_cairn("subscriptions seek @c --from 1h")
        self.assertEqual(self.next_offset_of("c"), 0)

    def test_a_topic_is_not_taken_for_its_first_partition_in_silence(self):
        self.fill("@", "@~1", "@-plain")
        self.assertIn("cairn groups reset g --topic @ --to", self.said("streams cursors @ --set g --to latest"))
        self.assertEqual([self.api.call("GET", path(self.name + rest, "/cursors/g")).status for rest in ("", "~1")],
                         [200, 404])
        self.assertIn("cairn groups describe", self.said("streams cursors @"))
        self.assertIn("cairn groups delete g", self.said("streams cursors @ --delete g"))
        self.assertIn("only partition 0", self.said("-q streams trim @ --before 1"))
        self.assertIn("each of the 3 partitions", self.said("streams set @ --retention-records 100"))
        self.assertIn("leaves out partition 0", self.said("streams list @~"))
        for line in ("streams cursors @~1 --set g --to 1", "streams cursors @-plain --set g --to 1",
                     "-q streams trim @~1 --before 1"):
            self.assertEqual(self.said(line), "")

    def test_a_group_is_not_taken_for_a_cursor_in_silence(self):
        self.kafka.wait_coordinating()
        member = Member(self.kafka, self.name)
        self.assertEqual([member.begin_join()().error, member.send_sync([(member, b"")])().error], [Error.NONE] * 2)
        self.assertIn("overwrite", self.said("streams cursors @~1 --set @ --to earliest"))
        self.assertIn("cairn groups reset @", self.said("streams cursors --all --set @ --to earliest"))
        self.assertIn("cairn groups reset", self.said("streams cursors --topic @ --set @ --to earliest", 2))

    def test_a_prefix_is_not_taken_for_a_folder_in_silence(self):
        self.fill("@u/a", "@u/b", "@u2/a")
        for line in ("quotas set @u 1GB", "backup b --prefix @u", "restore b --prefix @u --as x --dry-run",
                     "subscriptions create @ --prefix @u"):
            self.assertRegex(self.said(line), "also selects '@u2/.*the folder is '@u/'")
        self.assertNotIn("also selects", self.said("quotas set @u2 1GB") + self.said("quotas set @u/ 1GB"))
        self.assertIn("becomes 'olda'", self.said("restore b --prefix @u/ --as old --dry-run"))
        self.assertNotIn("becomes", self.said("restore b --prefix @u/ --as old/ --dry-run"))
        self.assertIn("keep their settings", self.said("streams defaults @u/ --retention-ms 7d"))
        for line in ("delete @u", "delete '@u/*'", "trim @u/ --before 1", "set @u --retention-ms 7d", "describe @u",
                     "cursors @u/"):
            self.assertIn("cairn streams list @u/", self.said("streams " + line, 1))
        self.run_cairn("streams delete @u/a")
        self.assertIn("--since", self.said("undo @u/", 2))
        self.assertIn("'@u/a'", self.printed("undo @u/ --since 1h"))

    def test_a_number_in_an_unlikely_unit_gets_a_warning(self):
        self.fill("@")
        for line, meaning in (("--timeout 5000 quotas", "5000ms"), ("quotas set @x/ 10", "10 bytes"),
                              ("streams set @ --retention-records 0", "no limit"),
                              ("backup b --prefix @ --rate 9999", "bytes per second"),
                              ("streams cursors --all --set @ --to -2", "positions")):
            self.assertIn(meaning, self.said(line))
        self.assertIn("milliseconds", self.said("restore b --time 1767225600 --dry-run", 1))

    def test_what_can_mean_only_one_thing_is_accepted(self):
        self.fill("@u/a")
        for line, same in (("quotas list", "quotas"), ("settings list -o json", "settings -o json"),
                           ("transactions list", "transactions"), ("streams list @u/", "streams list --prefix @u/"),
                           ("--timeout 5s --retry 1.5s quotas", "quotas"), ("quotas --timeout 9500ms", "quotas")):
            self.assertEqual(self.printed(line), self.printed(same))
        self.assertRegex(self.printed("settings get undo-ms"), r"\ASETTING.*\nundo_ms +3600000 .*\n\Z")
        self.assertEqual(list(json.loads(self.printed("settings get undo_ms -o json"))["settings"]), ["undo_ms"])
        for word, command in (("actors", "tree"), ("status", "explain"), ("leader", "raft")):
            self.assertEqual(json.loads(self.printed(f"console --timeout 1m -o json -c {word}"))["command"], command)
        self.assertNotRegex(self.printed("console -c actors"), r"\b1 (question|member|voter|segment|task|read|write)s")
        for line, advice in (("topics", "streams list"), ("streams rm x", "streams delete"),
                             ("cluster list", "cluster members"), ("quotas delete x", "quotas reset"),
                             ("console -c groups", "cairn groups"), ("--timeout 5x quotas", "5x")):
            self.assertIn(advice, self.said(line, 2))

    def test_auth_can_says_that_it_has_not_asked_the_cluster(self):
        self.assertIn("--cluster", self.said("auth can ada read orders", 2))
        self.run_cairn("certs init")
        self.assertIn("--cluster", self.said("auth can ada read orders", 1))
        self.assertIn("yes", self.printed("auth can admin read orders/"))

    def test_the_help_has_each_command_in_a_group(self):
        listed = self.printed("--help").partition("\nSubcommands:\n")[2].split("\n\n")[0]
        groups = {heading: re.findall(r"(?m)^  (\S+)", body)
                  for heading, body in re.findall(r"(?m)^(\S.*):\n((?:  .*\n?)+)", listed)}
        self.assertIn("groups", groups["Process records"])
        complete = [cairn("complete-words", *words).stdout.decode().split()
                    for words in ([""], ["groups", ""], ["groups", "reset", "g", "--to", ""])]
        self.assertCountEqual([name for names in groups.values() for name in names] + ["help"], complete[0])
        self.assertEqual(complete[1:], [["delete", "describe", "list", "reset"], ["earliest", "latest"]])


if __name__ == "__main__":
    main()
