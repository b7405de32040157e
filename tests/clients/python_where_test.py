"""The Python client's reads with conditions."""

from python_support import Background, NodeCase, values, within_limit

import json
from http.server import BaseHTTPRequestHandler, HTTPServer

import cairn
from harness.case import main


class OlderNode(BaseHTTPRequestHandler):
    """Refuses `where` in the words of 0.10.0."""

    def do_GET(self):
        count = self.path.count("where=")
        detail = ("duplicate" if count > 1 else "unknown") + " query parameter 'where'"
        self.send_response_only(400 if count else 200)
        self.send_header("Cairn-Node", "old")
        self.end_headers()
        self.wfile.write(json.dumps({"status": 400, "code": "invalid-argument", "detail": detail}).encode())


class Where(NodeCase):
    def test_reads_and_follows_get_only_matches(self):
        client, name, key = self.client, self.name, "a b+c&é=%"
        client.append_batch(name, [cairn.Message({"n": n}, key if n % 2 else "other") for n in range(6)])
        for read in (client.read, client.read_log):
            self.assertEqual(values(read(name, where=f"key={key}", limit=2)), [{"n": 1}, {"n": 3}])
            self.assertEqual(values(read(name, where=(f"key={key}", "value.n!=3"))), [{"n": 1}, {"n": 5}])
            self.assertEqual(len(values(read(name, where=[]))), 6)
            self.assertRaises(TypeError, read, name, where={"key": "other"})
            self.assertRaisesRegex(cairn.InvalidRequest, r"where\[1\]", values, read(name, where=["key=a", "n=1"]))
        followers = [Background(values, follow(name, where="value.n=7", limit=1))
                     for follow in (client.follow, client.follow_log)]
        for n in (6, 7):
            client.append(name, {"n": n})
        self.assertEqual([one.result() for one in followers], [[{"n": 7}]] * 2)

    def test_empty_pages_advance_the_read_and_its_cursor(self):
        client, name = self.client, self.name
        for _ in range(4):
            client.append_batch(name, ["x" * 500_000] * 10)
        last = client.append(name, "found", key="k")
        for read in (client.read, client.read_log):
            self.assertEqual(within_limit(values, read(name, where="key=k")), ["found"])
            self.assertEqual(within_limit(values, read(name, where="key=none", cursor=name)), [])
        self.assertEqual(client.cursor(name, name), last.offset + 1)
        self.assertGreater(client.log_cursor(name).position, last.position)

    def test_an_older_node_is_skipped_or_named(self):
        server = self.enterContext(HTTPServer(("127.0.0.1", 0), OlderNode))
        Background(server.serve_forever, 0.02)
        self.addCleanup(server.shutdown)
        old = f"127.0.0.1:{server.server_port}"
        self.client.append(self.name, 1, key="a")
        for where in (["key=a"], ["key=a", "key=b"]):
            with cairn.Client([old, self.node.url]) as client:
                self.assertEqual(values(client.read(self.name, where=where)), [1])
            with cairn.Client(old) as client, self.assertRaisesRegex(cairn.Unavailable, f"{old}.*too old"):
                within_limit(values, client.follow(self.name, where=where))


main()
