"""`last=N`: a read of the log starts that many selected records before the end."""

import json
import random
from itertools import islice

from harness import rpc
from harness.case import main
from harness.http import EventStream
from harness.kafka.clients import LIMIT_S, ClientCase
from harness.node import Node
from harness.secure import SecureCase, bearer
from harness.uploads import DirectoryTarget, wait_moved


def values(records):
    return [one["value"] for one in records if "event" not in one]


class EndCase(rpc.RpcCase):
    def use(self, node):
        self.http = self.enterContext(node.client(LIMIT_S))
        self.grpc = self.connect(node)

    def get(self, query, status=200):
        answer = self.http.get("/v1/log/records?" + query)
        self.assertEqual(answer.status, status, answer)
        return answer

    def send(self, method, target, body=None):
        answer = self.http.request(method, target, {"Content-Type": "application/json"} if body else {},
                                   json.dumps(body).encode() if body else None)
        self.assertEqual(answer.status // 100, 2, answer)
        return answer

    def append(self, streams):
        parts = [{"stream": name, "records": [{"value": one} for one in some]} for name, some in streams.items()]
        return self.send("POST", "/v1/append", {"appends": parts}).json()["appends"][-1]

    def by_links(self, target):
        while target:
            page = self.http.get(target)
            yield from page.json()["records"]
            target = page.headers.get("link", "")[1:].partition(">")[0]

    def check(self, prefix, count, wanted, where=()):
        """Every reader gets these values."""
        query = f"prefix={prefix}&last={count}" + "".join("&where=" + one for one in where)
        page = self.get(query + "&limit=10000").json()
        self.assertEqual((values(page["records"]), page["next_position"]), (wanted, page["end_position"]), query)
        self.assertEqual(values(self.get(query + "&limit=all&consistency=linearizable").lines()), wanted)
        self.assertEqual(values(self.by_links(f"/v1/log/records?{query}&limit=7")), wanted)
        asked = rpc.api.ReadLogRequest(prefix=prefix, last=count, where=where, limit=10_000)
        message = self.grpc.cairn.ReadLog(asked, LIMIT_S)
        got = [json.loads(one.record.value) for one in message.records if one.HasField("record")]
        self.assertEqual(got, wanted[:len(got)])
        self.assertEqual(bool(got), bool(wanted))


class Last(ClientCase, EndCase):
    def setUp(self):
        super().setUp()
        self.use(self.node)

    def test_any_history_of_appends_trims_and_deletions(self):
        dice, log, ends = random.Random(1), [], {}
        for number in range(200):
            name, kind = f"{self.name}/{dice.choice('ab')}/{dice.randrange(5)}", dice.randrange(12)
            if kind == 0 and name in ends:
                self.send("DELETE", f"/v1/streams/{name}")
                log = [one for one in log if one[0] != name]
                del ends[name]
            elif kind == 1 and name in ends:
                before = ends[name] - dice.randrange(min(ends[name], 3))
                self.send("POST", f"/v1/streams/{name}/trim", {"before_offset": before})
                log = [one for one in log if one[0] != name or one[1] >= before]
            else:
                first, count = ends.get(name, 0), dice.randint(1, 6)
                some = [(name, first + n, {"id": f"{number}.{n}", "tags": [dice.randrange(4)]}) for n in range(count)]
                self.append({name: [one[2] for one in some], "other-" + self.name: [0] * dice.choice((1, 400))})
                log, ends[name] = log + some, first + count
            if number % 25 == 24:
                for prefix in (self.name + "/", self.name + "/a/", name):
                    selected, count = [one[2] for one in log if one[0].startswith(prefix)], dice.randint(1, 40)
                    self.check(prefix, count, selected[-count:])
                    self.check(prefix, count, [one for one in selected if one["tags"] == [1]][-count:],
                               ["value.tags[]=1"])
        self.check(self.name + "/", 2**64 - 1, [one[2] for one in log])
        self.check(self.name + "/", 0, [])
        self.check(self.name + "/none", 5, [])

    def test_a_topic_is_its_partitions_and_no_prefix_is_all(self):
        topic = self.name
        self.send("PUT", f"/v1/streams/{topic}", {"partitions": 3})
        for value, name in enumerate((topic + "~2", topic, topic + "2", topic + "~1", topic + "/x")):
            self.append({name: [value]})
        self.check(topic + "~", 2, [1, 3])
        self.assertEqual(values(self.get("last=2").json()["records"]), [3, 4])

    def test_an_event_stream_goes_on_and_resumes_without_counting_again(self):
        self.append({self.name: [1, 2, 3]})
        target = f"/v1/log/records?prefix={self.name}&last=2"
        with EventStream(self.http.address, target, LIMIT_S) as events:
            records = events.records()
            self.assertEqual(values(islice(records, 2)), [2, 3])
            self.append({self.name: [4]})
            fourth = next(records)
        self.append({self.name: [5, 6, 7]})
        with EventStream(self.http.address, target, LIMIT_S, fourth["position"]) as events:
            self.assertEqual(values([fourth, *islice(events.records(), 3)]), [4, 5, 6, 7])

    def test_a_search_for_matches_says_when_it_gives_up(self):
        self.append({self.name: [{"hit": 1}]})
        for _ in range(5):
            self.append({self.name: [{"hit": 0, "pad": "x" * 500_000}] * 10})
        self.append({self.name: [{"hit": 1, "n": 2}]})
        query = f"prefix={self.name}&where=value.hit=1&last="
        self.assertNotIn("warning", self.get(query + "1").json())
        page = self.get(query + "2").json()
        self.assertEqual(values(page["records"]), [{"hit": 1, "n": 2}])
        self.assertRegex(page["warning"], "^last=2 ")

    def test_other_starts_and_other_numbers_are_refused(self):
        for query in ("last=1&from=0", "last=1&from_time=0", "last=1&from=cursor:c", "last=-1", "last=ten", "last="):
            self.assertIn("'last'", self.get(query, 400).json()["detail"])
        self.assertIn("from=-N", self.http.get("/v1/streams/default/records?last=1").json()["detail"])


class OldRecords(EndCase):
    def test_in_the_bucket(self):
        flags = ["--segment-bytes", "64KiB", "--history-target", DirectoryTarget(self.dir / "bucket").name,
                 "--history-after-ms", "1s"]
        node = self.enterContext(Node(self.dir / "n1", args=flags)).start()
        self.use(node)
        for n in range(300):
            end = self.append({f"old/{n % 7}": [n], "filler": ["x" * 1000]})["position"]
        wait_moved([node], end)
        self.append({"old/new": [300]})
        for count in (1, 10, 280):
            self.check("old/", count, list(range(301))[-count:])
        self.check("old/", 3, [130, 230, 300], ["value*=30"])


class Permissions(SecureCase):
    def test_it_needs_the_permission_for_the_whole_prefix(self):
        self.certs.add_to_policy("p, reader, mine/**, read")
        node, token = self.start(), bearer(self.certs.token("reader"))
        self.assertEqual([node.get(f"/v1/log/records?last=1&prefix={one}", token).status
                          for one in ("mine/", "m", "")], [200, 403, 403])


main()
