#!/usr/bin/env python3
"""The lag of cursors: its metric, and places inside a batch that has moved to the bucket."""

import datetime
import secrets

from harness.case import Case, main, wait_until
from harness.kafka.brokers import Broker
from harness.kafka.wire import Connection, Error
from harness.streams import Streams, path
from harness.subscriptions import PATIENCE_S, Subscription


def lag(cursor, kind):
    return f'cairn_cursor_lag_seconds{{cursor="{cursor}",kind="{kind}"}}'


def time_ms(text):
    return round(datetime.datetime.fromisoformat(text).timestamp() * 1000)


class CursorLag(Case):
    def start(self, *args):
        self.node = self.enterContext(Broker(self.dir / "n1", list(args))).start()
        self.api = Streams(self.node)

    def commit(self, stream, offset):
        with Connection(self.node.kafka_address) as kafka:
            kafka.wait_coordinating()
            self.assertEqual(kafka.commit(stream, offset, group="g"), Error.NONE)

    def test_the_names_that_are_furthest_behind_have_a_series(self):
        self.start()
        self.api.append_many({"a": [0], "b": [0]})
        self.commit("a", 0)
        for number in range(110):
            self.api.call("PUT", path("a", f"/cursors/done{number}"), {"offset": 1}, 200)
        for stream, offset in (("a", 0), ("b", 1)):
            self.api.call("PUT", path(stream, "/cursors/slow"), {"offset": offset}, 200)
        self.api.call("PUT", "/v1/log/cursors/view", {"position": 0}, 200)
        self.node.wait_metric(lag("view", "log"), bool)
        self.node.wait_metric(lag("slow", "stream"), bool)
        page = self.api.http.get("/metrics").body.decode()
        self.assertEqual(page.count('kind="stream"}'), 100)
        self.assertNotIn(lag("g", "stream"), page)
        self.api.call("DELETE", "/v1/log/cursors/view", status=204)
        wait_until(lambda: lag("view", "log") not in self.api.http.get("/metrics").body.decode(), PATIENCE_S, "gone")

    def test_a_place_inside_a_batch_in_the_bucket_has_the_age_of_the_batch(self):
        history = ["--segment-bytes", "64KiB", "--history-target", str(self.dir / "bucket"), "--history-after-ms"]
        self.start(*history, "1s")
        self.api.append("s", 0)
        (batch,) = self.api.append_many({"s": list(range(1000))})["appends"]
        inside = batch["position"] + 100
        for name, position in (("inside", inside), ("after", batch["position"] + 1000)):
            self.api.call("PUT", f"/v1/log/cursors/{name}", {"position": position, "prefix": "s"}, 200)
        self.api.call("PUT", path("s", "/cursors/c"), {"offset": 101}, 200)
        self.commit("s", 101)
        for what in ("stream", "prefix"):
            Subscription(self.node, what).create(**{what: "s"}, from_position=inside)
        self.api.append("padding", secrets.token_hex(35_000))
        wait_until(lambda: self.api.get("/v1/log")["history"]["local_from"] > inside, 5 * PATIENCE_S, self.node.output)
        self.assertEqual(self.node.stop(), 0)
        self.start(*history, "1h")
        self.assertEqual(self.api.get("/v1/log/cursors/after")["lag_ms"], 0)
        self.node.wait_metric(lag("inside", "log"), bool)
        self.assertEqual(self.node.metric(lag("after", "log")), 0)
        # A newer record must not hide the older ones.
        for stream in ("other", "s"):
            age_ms = time_ms(self.api.append(stream, 0)["timestamp"]) - time_ms(batch["timestamp"])
            found = [self.api.get("/v1/log/cursors/inside"), *self.api.get("/v1/cursors")["cursors"],
                     self.api.get("/v1/groups/g"), *self.api.get("/v1/subscriptions")["subscriptions"]]
            self.assertEqual([one for one in found if one["lag_ms"] < age_ms], [])


if __name__ == "__main__":
    main()
