"""The base of the tests of `cairn subscriptions` and `cairn work`."""

import json

from .case import Case, bin_dir
from .node import Node, cairn, clean_environment
from .terminal import Terminal

OK, FAILED, USAGE, UNREACHABLE, UNKNOWN, INTERRUPTED = 0, 1, 2, 3, 4, 130


class ConsumerCase(Case):
    """`self.servers` is what the commands get as --server."""

    def start_node(self, **options):
        self.node = self.enterContext(Node(self.dir / "n1", **options)).start()
        self.servers = self.node.url

    def cairn(self, *arguments, code=OK, **options):
        done = cairn("--server", self.servers, *arguments, cwd=self.dir, **options)
        self.assertEqual(done.returncode, code, (done.stdout + done.stderr)[-4000:])
        return done

    def terminal(self, *arguments):
        return self.enterContext(Terminal([bin_dir() / "cairn", "-s", self.servers, *arguments], clean_environment()))

    def subscriptions(self, *arguments):
        return json.loads(self.cairn("--retry", 60, "subscriptions", *arguments, "--json").stdout)

    def counts(self, name, *fields):
        about = self.subscriptions("describe", name)
        return tuple(about[field] for field in fields)

    def rows(self, name, *arguments):
        return self.subscriptions("pending", name, *arguments)["rows"]

    def store(self, streams):
        """Appends {stream: [record object or number]}."""
        lines = [json.dumps({"stream": name, "records": [r if isinstance(r, dict) else {"value": r} for r in records]})
                 for name, records in streams.items()]
        self.cairn("append", "--atomic", input="\n".join(lines).encode())

    def post(self, target, body):
        with self.node.client() as client:
            response = client.request("POST", target, {"Content-Type": "application/json"}, json.dumps(body).encode())
        self.assertEqual(response.status, 200, response)
        return response.json()
