"""`cairn sim` passes its options and signals to the program cairn-sim."""

import json
import shutil
import signal
import subprocess

from harness.case import Case, bin_dir, main, with_runtime
from harness.node import cairn, clean_environment


class Sim(Case):
    def test_the_options_reach_the_simulator(self):
        done = cairn("sim", "--seed", 7, "-n", 2, "--nodes", 4, "--set", "calm", "-v", "--json")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(json.loads(done.stdout)["runs"], 2)
        self.assertRegex(done.stderr, rb"(?s)seed 7: ok.*seed 8: ok")
        done = cairn("--quiet", "sim", "--minutes", 0.01, "--set", "calm")
        self.assertEqual((done.returncode, done.stdout), (0, b""), done.stderr)

    def test_an_unknown_parameter_is_wrong_usage(self):
        done = cairn("sim", "--set", "absent=1")
        self.assertEqual(done.returncode, 2)
        self.assertIn(b"cairn: --set, with seed 1", done.stderr)

    def test_a_signal_ends_the_run_with_a_summary(self):
        (self.dir / "link").symlink_to((bin_dir() / "cairn").resolve())
        with subprocess.Popen([self.dir / "link", "sim", "--minutes", "2", "--set", "calm", "-v", "--json"],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=clean_environment()) as process:
            self.assertTrue(any(line.startswith(b"seed 1:") for line in process.stderr))
            process.send_signal(signal.SIGTERM)
            self.assertGreater(json.loads(process.communicate()[0])["runs"], 0)
        self.assertEqual(process.returncode, 130)

    def test_a_missing_simulator_is_named(self):
        alone = shutil.copy(bin_dir() / "cairn", self.dir)
        done = subprocess.run([alone, "sim", "--seed", "1"], capture_output=True, text=True, check=False,
                              env=with_runtime())
        self.assertEqual(done.returncode, 1)
        self.assertIn("cairn-sim: No such file", done.stderr)


if __name__ == "__main__":
    main()
