"""The Python programs of the READMEs and of the tutorial run as printed."""

from python_support import CLIENT, LIMIT_S, SMALL, environment

import os
import re
import subprocess
import sys
from pathlib import Path

from harness.case import REPOSITORY, Case, main
from harness.node import Node


def blocks_of(page):
    return re.findall(r"^```(\w*)\n(.*?)^```$", page.read_text(), re.S | re.M)


class Docs(Case):
    def setUp(self):
        super().setUp()
        self.server = "%s:%d" % self.enterContext(Node(self.dir / "n1", args=SMALL)).start().http_address

    def run_shell(self, command):
        path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        return subprocess.run(["bash", "-c", command], cwd=self.dir, env=environment(self.server, PATH=path), text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=LIMIT_S)

    def run_examples(self, page):
        """A block of text right after a program is its output."""
        blocks = blocks_of(page)
        self.assertIn("python", dict(blocks))
        for (language, code), (next_language, output) in zip(blocks, [*blocks[1:], ("", "")], strict=True):
            if language != "python":
                continue
            self.assertNotRegex(code.replace("localhost:8081", ""), r"localhost|127\.0\.0\.1", "not the test's node")
            (self.dir / "example.py").write_text(code.replace("localhost:8081", self.server))
            done = self.run_shell("python3 example.py")
            self.assertEqual(done.returncode, 0, done.stdout)
            if next_language == "text":
                self.assertEqual(done.stdout, output)

    def test_other_pages_leave_the_names_of_the_tutorial_alone(self):
        for page in ("README.md", "clients/python/README.md", "clients/typescript/README.md",
                     "docs/build/webhooks.md", "docs/build/workers.md"):
            self.assertNotRegex((REPOSITORY / page).read_text(), r'orders/|(\("|subscriptions/)mailer', page)

    def test_the_readmes_and_then_the_tutorial_on_one_node(self):
        self.run_examples(REPOSITORY / "README.md")
        self.run_examples(CLIENT / "README.md")
        commands = 0
        for language, text in blocks_of(REPOSITORY / "docs/start/tutorial.md"):
            if language == "python":
                (self.dir / re.match(r"# (\w+\.py)\n", text)[1]).write_text(text)
            for step in re.split(r"^\$ ", text, flags=re.M)[1:] if language == "console" else []:
                command, _, output = step.partition("\n")
                self.assertEqual(self.run_shell(command).stdout, output, command)
                commands += 1
        self.assertGreater(commands, 10)


if __name__ == "__main__":
    main()
