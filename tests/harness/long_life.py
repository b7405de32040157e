"""The soak's mode --days: months in the life of three voters and a standby, of which n1 never restarts."""

import contextlib
import itertools
import json
import os
import re
import time
import traceback
from collections import Counter, defaultdict
from datetime import datetime
from pathlib import Path

from . import growth
from .cluster_case import say
from .faults.clocks import Clocks, together
from .kafka.brokers import BrokerCluster, BrokerMember
from .node import Node, cairn
from .secure import Certs, Https
from .turnover import PATIENCE_S, PatientStreams, Turnover, attempts, expect
from .uploads import MinioTarget

# Erasure and the time for an undo go by the monotonic clock, so that deadline is in real minutes.
FLAGS = ("--heartbeat-ms", "500", "--election-ms", "5000", "--segment-bytes", "256KiB", "--compress-after-ms", "12h",
         "--erase-within-ms", "5m", "--backup-keep", "3", "--recorder-bytes", "64KiB", "--log-format", "json")
STEP_HOURS = 6
RESTART_DAYS = 5
FAULTS_MAX = 200
# Groups and transactional ids expire after a week, and some upkeep goes by real time. A shorter run is still filling.
JUDGED_FROM_DAYS, JUDGED_FROM_MINUTES = 60, 30


class SecureMember(BrokerMember):
    def __init__(self, directory, node_id, certs, **options):
        super().__init__(directory, node_id, **options)
        certs.run("certs", "node", node_id, self.host)
        self.args += ["--certs-dir", str(certs.dir)]
        self.tls = certs.context("admin")

    def command(self):
        return [word for word in super().command() if word != "--insecure"]

    def client(self, timeout_s=30):
        return Https(self.http_address, self.tls, timeout_s)


class LongLife:
    """Starts the cluster, which ends with the test `case`."""

    def __init__(self, case, seed):
        self.dir, self.begun, self.hours = case.dir, time.monotonic(), 0
        self.faults, self.warnings, self.steps, self.log_read = [], Counter(), Counter(), Counter()
        self.samples = defaultdict(list)
        self.clocks, self.bucket = Clocks(self.dir), MinioTarget(case)
        self.backups = f"s3://{self.bucket.bucket}/backups"
        flags = (*FLAGS, "--history-target", self.bucket.name, "--backup-target", self.backups)
        self.cluster = case.enterContext(BrokerCluster(self.dir, 0, flags, environment=self.environment,
                                                       certs=Certs(self.dir / "certs")))
        self.oldest, *others = (self.cluster.make(SecureMember) for _ in range(4))
        others[-1].args += ["--standby", "--zone", "far"]
        for node in self.cluster:
            self.start(node)
        self.cluster.wait_voters(["n1", "n2", "n3"], PATIENCE_S)
        self.restarts = itertools.cycle(others)
        self.load = Turnover(self.cluster, seed, self.oldest.tls)
        case.enterContext(self.load.kafka)

    def environment(self, node_id):
        return together(self.bucket.env, self.clocks.environment(node_id),
                        growth.heap_environment(self.dir / f"{node_id}.heap"))

    def start(self, node):
        node.spawn().wait_listening(PATIENCE_S)
        PatientStreams(node).get("/readyz?check=in-sync")

    def say(self, text):
        say(f"  soak: {time.monotonic() - self.begun:5.0f} s, day {self.hours / 24:6.2f}: {text}")

    @contextlib.contextmanager
    def recording_faults(self, what):
        try:
            yield
        except Exception:
            self.faults.append(what)
            self.say(f"FAULT in {what}: {traceback.format_exc()[:6000]}")

    def run(self, minutes, days, pace):
        """Returns the faults and leaks. A busy machine gets fewer than `pace` rounds a second."""
        self.say(f"the nodes' logs and samples.ndjson are in {self.dir}")
        begun = time.monotonic()
        for number in itertools.count():
            now = time.monotonic()
            part = (now - begun) / (minutes * 60)
            if part >= 1 or len(self.faults) >= FAULTS_MAX or not self.oldest.alive():
                break
            for step, period in self.load.steps:
                if number % period == 0:
                    with self.recording_faults(step.__name__):
                        step()
                        self.steps[step.__name__] += 1
            if part * days * 24 >= self.hours + STEP_HOURS:
                self.pass_time(changes_leader=part < 0.4)  # later, n1 shows what a leader gathers in a long term
            time.sleep(max(0, now + 1 / pace - time.monotonic()))
        is_long = self.hours >= JUDGED_FROM_DAYS * 24 and minutes >= JUDGED_FROM_MINUTES
        self.conclude(is_long)
        return self.faults + self.report(is_long)

    def pass_time(self, changes_leader):
        for node in self.cluster:
            if not node.alive() and node is not self.oldest:
                with self.recording_faults(f"the process of {node.node_id}"):
                    last_words = node.output()[-3000:]
                    self.start(node)
                    raise AssertionError(f"it has ended by itself: {last_words}")
        with self.recording_faults("add_bulk"):
            self.load.add_bulk()
        self.hours += STEP_HOURS
        if self.hours % 24 == 0:
            with self.recording_faults("a sample"):
                self.sample()
        if self.hours % (RESTART_DAYS * 24) == 48:
            with self.recording_faults("a restart"):
                self.restart(next(self.restarts), changes_leader)
        with self.recording_faults("a step of the clocks"):
            self.set_clocks()
        self.read_warnings()

    def set_clocks(self):
        """Waits until the log's time has followed, so that no later lease or transaction ends early."""
        for node in self.cluster:
            self.clocks.set(node, f"+{self.hours}h")
        for _ in attempts(lambda: "the log's time follows the clocks"):
            stamp = datetime.fromisoformat(self.load.api.append("writer/clock", self.hours)["timestamp"])
            if stamp.timestamp() > time.time() + (self.hours - 1) * 3600:
                break

    def hand_over(self, node):
        for _ in attempts(lambda: f"{node.node_id} leads"):
            if self.cluster.leader() is node:
                break
            self.load.api.call("POST", "/v1/log/leader", {"node": node.node_id})

    def restart(self, node, as_leader):
        if as_leader and "--standby" not in node.args:
            self.hand_over(node)
        kills = node.lives % 2 == 0
        self.say(f"{'killing' if kills else 'stopping'} and restarting {node.node_id}")
        code = node.kill() if kills else node.stop(PATIENCE_S)
        self.start(node)
        self.hand_over(self.oldest)
        expect(code, None, 0)

    def bucket_figures(self):
        found = Counter()
        listed = self.bucket.minio.call("GET", f"/{self.bucket.bucket}").decode()
        assert "<IsTruncated>true" not in listed, "the bucket has more objects than one listing shows"
        for key, size in re.findall(r"<Key>(.*?)</Key>.*?<Size>(\d+)</Size>", listed):
            kind = "backups" if key.startswith("backups/") else "catalogs" if "/catalog-" in key else "packs"
            found.update({f"{kind}: objects": 1, f"{kind}: bytes": int(size)})
        return found

    def sample(self):
        found = {"bucket": self.bucket_figures()}
        for node, api in zip(self.cluster, self.load.apis, strict=True):
            page = api.call("GET", "/metrics").body.decode()
            found[node.node_id] = growth.process_figures(node) | growth.disk_figures(node) | {
                "process: lines of metrics": page.count("\n"),
                "process: actors": float(re.search(r"^caf_system_running_actors\S* (\S+)", page, re.M)[1])}
        with open(self.dir / "samples.ndjson", "a") as file:
            for source, figures in found.items():
                self.samples[source].append(figures)
                print(json.dumps({"day": self.hours // 24, "source": source, **figures}), file=file)
        shown = ("process: resident bytes", "process: anonymous bytes", "process: used heap bytes", "checkpoint: bytes")
        self.say("n1 has {:,} bytes resident, {:,} anonymous, {:,} used in its heap, and {:,} in its checkpoint; "
                 .format(*map(found["n1"].get, shown)) + f"all processes have used {processor_seconds():.1f} s")

    def read_warnings(self):
        """Prints the first of all warnings and errors that differ only in their numbers, and of each kind of audit."""
        for node in self.cluster:
            with open(node.log, "rb") as log:
                log.seek(self.log_read[node])
                lines = log.read().rpartition(b"\n")[0]
            self.log_read[node] += len(lines)
            for line in re.findall(r'.*"level":"(?:warn|error|critical).*', lines.decode(errors="replace")):
                audit = re.search(r'"audit":"\w+"', line)
                kind = audit[0] if audit else re.sub(r"[0-9a-f]*\d[0-9a-f.]*", "#", line[line.index('"level"'):])
                self.warnings[kind] += 1
                if self.warnings[kind] == 1:
                    self.say(f"WARNING of {node.node_id}: {line}")

    def conclude(self, is_long):
        for node, api in zip(self.cluster, self.load.apis, strict=True):
            with self.recording_faults(f"the last check of {node.node_id}"):
                assert node.alive(), node.output()[-3000:]
                self.load.check_all(api)
        with self.recording_faults("the restore"):
            self.check_backup()
        with self.recording_faults("the upkeep"):
            log, table = self.load.api.get("/v1/log"), self.load.api.get("/v1/streams/table")
            done = {"moved to the bucket": log["history"]["local_from"], "compacted": table["compacted_offset"]}
            done |= {"erased": log["erased_to"]} if is_long else {}
            self.say(f"the log ends at {log['next_position']}; the upkeep has reached {done}")
            assert all(done.values()), done
        self.read_warnings()

    def check_backup(self):
        """Restores the next day's scheduled backup, and compares it."""
        def backups():
            return cairn("backup", "list", self.backups, env=self.bucket.env).stdout.splitlines()[1:]
        last = self.load.api.append("writer/clock", "end")["position"]
        self.hours += 24
        self.set_clocks()
        for _ in attempts(backups):
            if any(int(line.split()[2]) > last for line in backups()):
                break
        with Node(self.dir / "restored").start(PATIENCE_S) as new:
            done = cairn("--server", new.url, "--retry", PATIENCE_S, "restore", self.backups, "--clamp-times",
                         env=self.bucket.env, timeout_s=2 * PATIENCE_S)
            assert done.returncode == 0, done.stderr
            self.load.check_all(PatientStreams(new))

    def report(self, judges):
        """Returns the figures that leak."""
        self.say(f"verified steps: {dict(self.steps)}")
        for kind, count in self.warnings.most_common():
            say(f"  {count:6} times: {kind}")
        say(f"  {'what grew in the last half (medians)':46}{'third quarter':>15}{'fourth quarter':>15}")
        leaks = []
        for source, samples in self.samples.items():
            for name, before, after, is_leak in growth.growth(samples):
                verdict = "LEAK" if is_leak and judges else growth.bound_of(name)
                say(f"  {source:8}{name:38}{before:15,.0f}{after:15,.0f}  {verdict}")
                leaks += [f"{source} {name}"] * (is_leak and judges)
        self.say(f"{len(self.faults)} faults; " + (f"{len(leaks)} leaks" if judges else "too short to judge growth"))
        return leaks


def processor_seconds():
    """Of this process and its children, also those that have ended."""
    children = Path(f"/proc/self/task/{os.getpid()}/children").read_text().split()
    ticks = sum(int(field) for pid in ("self", *children)
                for field in Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15])
    return ticks / os.sysconf("SC_CLK_TCK")
