"""The README's example of curl and kcat on one stream."""

import re
import subprocess

from harness.kafka.clients import ENVIRONMENT, LIMIT_S, ClientCase

from harness.case import REPOSITORY, main

# These fields of a receipt or a record depend on the time and the cluster.
VARYING = re.compile(r'"(timestamp|\w+_timestamp|position|term|index|durable_on|replicas)":("[^"]*"|\d+)')


class Readme(ClientCase):
    def test_each_command_prints_what_the_page_shows(self):
        blocks = re.findall(r"^```console\n(.*?)^```$", (REPOSITORY / "README.md").read_text(), re.S | re.M)
        steps = [step for block in blocks if "kcat" in block for step in re.split(r"^\$ ", block, flags=re.M)[1:]]
        self.assertGreaterEqual(len(steps), 3)
        addresses = {"localhost:8081": "%s:%d" % self.node.http_address, "localhost:9092": self.node.bootstrap}
        for step in steps:
            command, _, output = step.partition("\n")
            self.assertEqual(len(re.findall("localhost:8081|-b localhost:9092", command)),
                             len(re.findall(r"\b(curl|kcat|cairn) ", command)), f"not the test's node: {command}")
            command = re.sub("|".join(addresses), lambda found: addresses[found[0]], command)
            done = subprocess.run(["bash", "-o", "pipefail", "-c", command], cwd=self.dir, env=ENVIRONMENT, text=True,
                                  capture_output=True, timeout=LIMIT_S)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertEqual(VARYING.sub(r"\1", done.stdout).strip(), VARYING.sub(r"\1", output).strip(), command)


if __name__ == "__main__":
    main()
