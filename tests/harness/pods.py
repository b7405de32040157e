"""Emulates Kubernetes for the Helm chart: runs the commands, environment, volumes and probes that helm renders.

Each pod has a network namespace, a new address at each start, and a read-only root with this machine's /usr. A shared
/etc/hosts replaces DNS and the Service. Scheduling, limits and network policies are not emulated.
"""

import contextlib
import http.client
import itertools
import json
import os
import re
import shlex
import socket
import ssl
import subprocess
import unittest
from pathlib import Path

from .case import REPOSITORY, bin_dir, cache_dir, wait_until
from .faults.network import run, set_namespace

CHART = REPOSITORY / "deploy/helm/cairn"
NAMESPACE = "logs"
SERVICE = f"cairn.{NAMESPACE}.svc"
PATIENCE_S = 90


def helm(*arguments):
    if not (cache_dir() / "helm/fetched").exists():
        raise unittest.SkipTest("no helm: install helm or micromamba, then run scripts/setup --test")
    return subprocess.run([cache_dir() / "helm/helm", *arguments, "--namespace", NAMESPACE], cwd=CHART,
                          capture_output=True, text=True)


def validate(manifests):
    # The schemas are exported only for import, which ignores NODE_PATH. The condition lets require() load them.
    return subprocess.run(["node", "--conditions=import", Path(__file__).with_name("manifests.js")], input=manifests,
                          capture_output=True, text=True,
                          env={**os.environ, "NODE_PATH": str(cache_dir() / "helm/node_modules")})


def render(*arguments):
    """The validated objects of the release "cairn", by "KIND/NAME"."""
    done = helm("template", "cairn", ".", *arguments)
    if done.returncode == 0:
        done = validate(done.stdout)
    assert done.returncode == 0, done.stderr
    return {f"{one['kind']}/{one['metadata']['name']}": one for one in json.loads(done.stdout)}


class Pod:
    def __init__(self, release, ordinal):
        self.release, self.ordinal, self.name = release, ordinal, f"cairn-{ordinal}"
        self.spec = release.statefulset["template"]["spec"]
        [self.container] = self.spec["containers"]
        self.address = release.network.address(next(release.addresses))
        self.serving = False
        self.env = {"PATH": "/usr/local/bin:/usr/bin:/usr/sbin"}
        for one in self.container.get("envFrom", []):
            self.env |= self.secret(one["secretRef"]["name"])
        for one in self.container["env"]:
            self.env[one["name"]] = self.expand(one["value"]) if "value" in one else self.look_up(one["valueFrom"])
        self.mounts = {one["mountPath"]: self.volume(one["name"]) for one in self.container["volumeMounts"]}
        self.ip("add")
        self.log = release.folder / f"{self.name}-{self.address}.log"
        words = [self.expand(word) for word in self.container["command"] + self.container["args"]]
        with open(self.log, "wb") as log:
            self.process = self.spawn(*words, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def ip(self, verb):
        run("ip", "-n", self.release.network.space(self.ordinal + 1), "addr", verb, f"{self.address}/24", "dev", "eth0")

    def expand(self, text):
        return re.sub(r"\$\((\w+)\)", lambda found: self.env[found[1]], text)

    def secret(self, name):
        return {file.name: file.read_text() for file in (self.release.folder / "Secret" / name).iterdir()}

    def look_up(self, source):
        if "secretKeyRef" in source:
            return self.secret(source["secretKeyRef"]["name"])[source["secretKeyRef"]["key"]]
        return {"metadata.name": self.name, "status.podIP": self.address}[source["fieldRef"]["fieldPath"]]

    def volume(self, name):
        source = next((one for one in self.spec["volumes"] if one["name"] == name), {})
        if "configMap" in source:
            return self.release.folder / "ConfigMap" / source["configMap"]["name"]
        if "secret" in source:
            folder = self.release.folder / "Secret" / source["secret"]["secretName"]
            modes = {file: source["secret"].get("defaultMode", 0o644) for file in folder.iterdir()}
        else:
            own = {one["metadata"]["name"]: f"{name}-{self.name}"
                   for one in self.release.statefulset["volumeClaimTemplates"]}
            folder = self.release.folder / (source["persistentVolumeClaim"]["claimName"] if source else own[name])
            (folder / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
            modes = {folder: 0o2775}
        for path, mode in modes.items():
            os.chown(path, 0, self.spec["securityContext"]["fsGroup"])
            path.chmod(mode)
        return folder

    def spawn(self, *words, **options):
        user = "{runAsUser}:{runAsGroup}".format(**self.spec["securityContext"])
        command = self.release.network.prefix(self.ordinal + 1) + self.release.contained(self.mounts, user, words)
        return subprocess.Popen(command, env=self.env, **options)

    def passes(self, action):
        """Runs a probe or a hook."""
        if "exec" in action:
            return self.spawn(*action["exec"]["command"], stderr=subprocess.DEVNULL).wait(PATIENCE_S) == 0
        check = action.get("httpGet") or action["tcpSocket"]
        [port] = [one["containerPort"] for one in self.container["ports"] if one["name"] == check["port"]]
        client = http.client.HTTPConnection(self.address, port)
        try:
            client.sock = socket.create_connection((self.address, port), action["timeoutSeconds"])
            if "tcpSocket" in action:
                return True
            if check["scheme"] == "HTTPS":  # the kubelet does not verify either
                client.sock = ssl._create_unverified_context().wrap_socket(client.sock)
            client.request("GET", check["path"],
                           headers={one["name"]: one["value"] for one in check.get("httpHeaders", [])})
            return client.getresponse().status == 200
        except OSError:
            return False
        finally:
            client.close()

    def is_ready(self):
        assert self.process.poll() is None, f"{self.name} ended: {self.log.read_text()}"
        return all(self.passes(self.container[probe]) for probe in ("startupProbe", "livenessProbe", "readinessProbe"))


class Release:
    """Use as a context manager: no pod outlives it."""

    def __init__(self, folder, network):
        self.folder, self.network = folder, network
        self.pods = {}
        self.objects = self.statefulset = None
        self.addresses = itertools.count(100)
        self.root = folder / "root"
        self.write("root/etc", {"nsswitch.conf": "hosts: files\n", "host.conf": "multi on\n", "hosts": ""})
        for name in ("bin", "lib", "lib64"):
            (self.root / name).symlink_to(f"usr/{name}")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill(*self.pods)

    def write(self, name, files):
        (self.folder / name).mkdir(parents=True, exist_ok=True)
        for file, text in files.items():
            (self.folder / "new").write_text(text)
            (self.folder / "new").rename(self.folder / name / file)

    def contained(self, mounts, user, words):
        """A command that runs `words` as in the image, with private mounts."""
        steps = [["mount", "--bind", "-o", "ro", self.root, self.root]]
        image = {"/usr": "/usr", "/usr/local/bin": bin_dir(), "/usr/local/lib": bin_dir().parent / "lib",
                 "/proc": "/proc", "/dev": "/dev"}
        for path, source in {**image, **mounts}.items():
            (self.root / path[1:]).mkdir(parents=True, exist_ok=True)
            steps.append(["mount", "--rbind", source, self.root / path[1:]])
        steps.append(["exec", "chroot", f"--userspec={user}", self.root, *words])
        return ["unshare", "--mount", "sh", "-ec", "\n".join(shlex.join(map(str, step)) for step in steps)]

    @contextlib.contextmanager
    def beside(self, ordinal):
        """Sockets and processes that the block creates share this pod's loopback, like a sidecar."""
        with open("/proc/thread-self/ns/net") as own, open(f"/run/netns/{self.network.space(ordinal + 1)}") as pod:
            set_namespace(pod.fileno())
            try:
                yield
            finally:
                set_namespace(own.fileno())

    def publish(self):
        headless = self.statefulset["serviceName"]
        early = self.objects[f"Service/{headless}"]["spec"].get("publishNotReadyAddresses")
        hosts = "127.0.0.1 localhost\n"
        for pod in self.pods.values():
            if pod.serving or early:
                hosts += f"{pod.address} {pod.name}.{headless}.{NAMESPACE}.svc.cluster.local\n"
                hosts += f"{pod.address} {headless}.{NAMESPACE}.svc.cluster.local\n"
            if pod.serving:
                hosts += f"{pod.address} {SERVICE}\n"
        self.write("root/etc", {"hosts": hosts})

    def install(self, objects):
        """Stores the objects, and touches no pod."""
        self.objects, self.statefulset = objects, objects["StatefulSet/cairn"]["spec"]
        for name, one in objects.items():
            if one["kind"] == "ConfigMap":
                self.write(name, one["data"])

    def apply(self, objects):
        """helm upgrade --install --wait, and what the StatefulSet's controller then does."""
        self.install(objects)
        wanted = range(self.statefulset["replicas"])
        for ordinal in set(self.pods) - set(wanted):
            self.delete(ordinal)
        self.restore()
        for ordinal in reversed(wanted):
            if self.pods[ordinal].spec != self.statefulset["template"]["spec"]:
                self.delete(ordinal)
                self.restore()

    def create(self, ordinal):
        self.pods[ordinal] = Pod(self, ordinal)
        self.publish()
        return self.pods[ordinal]

    def restore(self):
        """Creates the missing pods, and waits until all are ready."""
        for ordinal in range(self.statefulset["replicas"]):
            if ordinal not in self.pods:
                self.create(ordinal)
            if self.statefulset.get("podManagementPolicy") != "Parallel":
                self.wait_ready(ordinal)
        self.wait_ready(*self.pods)

    def wait_ready(self, *ordinals):
        for ordinal in ordinals:
            pod = self.pods[ordinal]
            pod.serving = wait_until(pod.is_ready, PATIENCE_S, pod.log.read_text)
            self.publish()

    def delete(self, ordinal):
        pod = self.pods[ordinal]
        pod.serving = False
        self.publish()
        assert pod.passes(pod.container["lifecycle"]["preStop"])
        pod.process.terminate()
        assert pod.process.wait(pod.spec["terminationGracePeriodSeconds"]) == 0, pod.log.read_text()
        self.kill(ordinal)

    def kill(self, *ordinals):
        for ordinal in ordinals:
            pod = self.pods.pop(ordinal)
            pod.process.kill()
            pod.process.wait()
            pod.ip("del")
            self.publish()
