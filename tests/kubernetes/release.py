"""A test with its own namespace on the cluster that the user has named, and a release "cairn" in it."""

import functools
import json
import os
import re
import secrets
import shlex
import subprocess
import sys
import time

from harness.case import REPOSITORY, Case, bin_dir, wait_until
from harness.node import clean_environment
from image import load_image

PATIENCE_S = 300
CHART = "deploy/helm/cairn"
SMALL = ("separateMachines=false,drainSeconds=0,minReadySeconds=0,resources.requests.cpu=10m,image.pullPolicy=Never,"
         "args={--prefill-bytes=1MiB,--segment-bytes=256KiB}")
# Every script starts with this, so that no command reaches the current context or another namespace.
PRELUDE = """
kubectl() {{ command kubectl --context {context} -n {namespace} "$@"; }}
helm() {{ command helm --kube-context {context} -n {namespace} "$@"; }}
"""

image_of = functools.cache(load_image)


def require_named_cluster():
    missing = [name for name in ("KUBECONFIG", "CAIRN_KUBE_CONTEXT", "CAIRN_KUBE_LOAD") if not os.environ.get(name)]
    if missing:
        sys.exit(f"these tests use no default cluster: set {', '.join(missing)} (see docs/internals/testing.md)")


def eventually(condition, what):
    """Polls slowly, because each try starts kubectl."""
    return wait_until(lambda: condition() or time.sleep(2), PATIENCE_S, what)


class ReleaseCase(Case):
    def setUp(self):
        super().setUp()
        require_named_cluster()
        self.namespace = f"cairn-test-{secrets.token_hex(4)}"
        self.service = f"cairn.{self.namespace}.svc"
        self.credentials = ""
        (self.dir / "deploy").symlink_to(REPOSITORY / "deploy")
        self.sh(f"kubectl create namespace {self.namespace}")
        self.addCleanup(self.sh, f"kubectl delete namespace {self.namespace} --wait=false")
        self.image = image_of(bin_dir())
        self.start_pod("client", "sleep infinity")

    def attempt(self, script):
        prelude = PRELUDE.format(context=shlex.quote(os.environ["CAIRN_KUBE_CONTEXT"]), namespace=self.namespace)
        environment = {name: value for name, value in clean_environment().items() if not name.startswith("HELM_KUBE")}
        environment["KUBECONFIG"] = ":".join(map(os.path.abspath, os.environ["KUBECONFIG"].split(":")))
        environment["PATH"] = f"{bin_dir().resolve()}:{os.environ['PATH']}"
        return subprocess.run(["bash", "-ec", prelude + script], cwd=self.dir, env=environment, text=True, check=False,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=3 * PATIENCE_S)

    def sh(self, script):
        done = self.attempt(script)
        self.assertEqual(done.returncode, 0, f"{script}\n{done.stdout}{done.stderr}")
        return done.stdout

    def documented(self, word):
        """The commands of the documentation that have this word, for this namespace."""
        page = (REPOSITORY / "docs/operate/kubernetes.md").read_text()
        [script] = [block for block in re.findall(r"^```sh\n(.*?)^```", page, re.S | re.M) if word in block]
        script = re.sub(r"\blogs\b", self.namespace, script.replace("kubectl create namespace logs\n", ""))
        return re.sub(r"REGISTRY/\S+", self.image, script).strip()

    def start_pod(self, name, script):
        spec = json.dumps({"spec": {"enableServiceLinks": False, "terminationGracePeriodSeconds": 1}})
        eventually(lambda: self.sh("kubectl get serviceaccount -o name"), "the namespace has its account")
        self.sh(f"kubectl run {name} --image {self.image} --image-pull-policy Never --overrides '{spec}' "
                f"--override-type strategic --command -- sh -c {shlex.quote(script)}\n"
                f"kubectl wait pod/{name} --for condition=Ready --timeout {PATIENCE_S}s")

    def client(self, script):
        return self.sh(f"kubectl exec client -- sh -ec {shlex.quote(script)}")

    def cairn(self, words, line=""):
        """Through the Service."""
        return self.client(f"echo {line} | cairn -s {self.service} --retry 90 {self.credentials} {words}")

    def install(self, values="replicas=3"):
        self.sh(f"helm install cairn {CHART} --set '{SMALL},image.name={self.image}' --set '{values}'")
        self.wait_rollout()

    def pods(self):
        listed = json.loads(self.sh("kubectl get pods -l app.kubernetes.io/name=cairn -o json"))["items"]
        return {pod["metadata"]["name"]: pod for pod in listed}

    def uids(self):
        return [pod["metadata"]["uid"] for pod in self.pods().values()]

    def ready(self):
        return [int(name[-1]) for name, pod in self.pods().items()
                if any((one["type"], one["status"]) == ("Ready", "True")
                       for one in pod["status"].get("conditions", []))]

    def said(self):
        return self.attempt("kubectl get pods; kubectl logs -l app.kubernetes.io/name=cairn --prefix").stdout

    def wait_ready(self, *ordinals):
        """Until exactly these pods are ready."""
        eventually(lambda: self.ready() == list(ordinals), self.said)

    def wait_rollout(self):
        if self.attempt(f"kubectl rollout status statefulset/cairn --timeout {PATIENCE_S}s").returncode != 0:
            self.fail(self.said())

    def break_pod(self, ordinal):
        """It stays down until it is deleted."""
        self.sh(f"kubectl set image pod/cairn-{ordinal} cairn=localhost/missing:0")

    def replace_volume(self, ordinal):
        self.cairn(f"cluster remove cairn-{ordinal}")
        self.sh(f"kubectl delete pvc/data-cairn-{ordinal} pod/cairn-{ordinal}")
        self.wait_ready(0, 1, 2)

    def assert_all_pods_have(self, text):
        for pod in self.pods():
            # Not with cairn, which may turn to another member.
            page = self.sh(f"kubectl exec {pod} -- curl -sS --fail --retry 30 "
                           "'localhost:8080/v1/streams/default/records?from=0&consistency=linearizable'")
            self.assertEqual(" ".join(str(one["value"]) for one in json.loads(page)["records"]), text, pod)
