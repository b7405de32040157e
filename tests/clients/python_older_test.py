"""The Python client never gets a wrong result from a node of 0.14.0."""

from python_support import SMALL, values

import cairn
from harness.case import Case, cache_dir, main
from harness.node import Node

OLD_CAIRND = cache_dir() / "releases/6f96f337/cairnd"


class Older(Case):
    def test_newer_calls_name_what_the_node_lacks(self):
        if not OLD_CAIRND.exists():
            self.skipTest(f"{OLD_CAIRND} is missing: scripts/test --long builds it")
        node = self.enterContext(Node(self.dir / "n1", args=SMALL, cairnd=OLD_CAIRND)).start()
        client = self.enterContext(cairn.Client(node.url))
        client.append("s", {"tags": ["paid"], "a": "[]*="})
        for call in (lambda: client.decide("s", lambda _: [1], idempotency_key="k"),
                     lambda: client.append_text("s", "a", retry_conflicts=True),
                     lambda: values(client.read_log("s", last=1)),
                     lambda: values(client.read("s", where="value.tags[]=paid")),
                     lambda: values(client.read("s", where="value.a*=]"))):
            self.assertRaisesRegex(cairn.Unavailable, "too old", call)
        self.assertEqual(len(values(client.read("s", where="value.a=[]*="))), 1)
        self.assertEqual(client.stream("s").next_offset, 1)


main()
