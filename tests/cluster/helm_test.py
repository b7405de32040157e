#!/usr/bin/env python3
"""The Helm chart renders valid objects, and its pods work when run as real processes (harness/pods.py)."""

import contextlib
import itertools
import json
import os
import re
import shutil
import socket
import subprocess
import threading

from harness.backups import holders
from harness.case import REPOSITORY, bin_dir
from harness.cluster import Member
from harness.cluster_case import Case, main, wait_until
from harness.faults.network import Network
from harness.node import clean_environment
from harness.pods import CHART, PATIENCE_S, SERVICE, Release, helm, render, validate
from harness.provider import Pair, Provider, SigningKey

QUICK = ("--set", "drainSeconds=0,args={--prefill-bytes=1MiB}")
TLS = ("-f", "values-tls.yaml")
PROBES = ("startup", "liveness", "readiness")


def example(folder, word):
    """The arguments for the values of the documentation that have this word."""
    page = (REPOSITORY / "deploy/helm/cairn/README.md").read_text()
    [values] = [block for block in re.findall(r"^```yaml\n(.*?)^```", page, re.S | re.M) if word in block]
    (folder / f"{word}.yaml").write_text(values)
    return "-f", folder / f"{word}.yaml"


def pod_of(objects):
    """The pod's spec and its container."""
    spec = objects["StatefulSet/cairn"]["spec"]["template"]["spec"]
    return spec, spec["containers"][0]


class Chart(Case):
    def test_all_objects_are_valid(self):
        (self.dir / "jwks").write_text('{"keys": []}')
        everything = (*TLS, "--set-file", f"auth.jwks={self.dir}/jwks",
                      "--set", "tls.issuerRef.name=ca,dashboard.enabled=true,serviceMonitor.enabled=true",
                      "--set", "serviceMonitor.tokenSecret=t,serviceMonitor.certSecret=c,storage.className=fast")
        linted = helm("lint", "--strict", ".", *everything)
        self.assertEqual(linted.returncode, 0, linted.stdout)
        self.assertEqual({one["kind"] for one in render(*everything).values()},
                         {"StatefulSet", "Service", "ConfigMap", "PodDisruptionBudget", "NetworkPolicy", "Certificate",
                          "ServiceMonitor"})
        self.assertNotEqual(validate(helm("template", ".", "--set", "tolerations={soon}").stdout).returncode, 0)

    def test_values_that_cannot_work_are_refused(self):
        for value, named in (("replicas=10", "replicas"), ("tls.secretName=s", "auth.policy"),
                             ("auth.policy=p", "tls.secretName"), ("serviceType=LoadBalancer", "serviceType")):
            self.assertIn(named, helm("template", ".", "--set", value).stderr)

    def test_typos_and_useless_credentials_are_refused(self):
        for value, named in (("tls.enabled=true", "enabled"), ("tls.secretname=s", "secretname"),
                             ("replicaCount=5", "replicaCount"), ("auth.policy=certs/policy.csv", "--set-file"),
                             ("tls.clientCerts=off", "auth.jwks"), ("serviceMonitor.tokenSecret=t", "auth.jwks")):
            self.assertIn(named, helm("template", ".", *TLS, "--set", value).stderr)
        self.assertIn("my.cairn", helm("template", "my.cairn", ".").stderr)

    def test_additions_that_cannot_work_are_refused(self):
        for value, named in (("env[0].name=CAIRN_DATA_DIR", "CAIRN_DATA_DIR"), ("env[0].name=A,env[0].vlu=1", "vlu"),
                             ("env[0].name=CAIRN_ALLOWED_HOSTS", "hosts"), ("volumes[0].name=config", "is taken"),
                             ("volumeMounts[0].name=b,volumeMounts[0].mountPath=/b", "not in volumes"),
                             ("serviceAccount.annotations.a=b", "serviceAccount.create"),
                             ("service.loadBalancerSourceRanges={10.0.0.0/8}", "serviceType"),
                             ("auth.jwks=http://login.example/keys", "https://"), ("auth.issuer=i", "auth.jwks"),
                             ("livenessProbe.failureThreshold=0", "failureThreshold"),
                             ("tls.publicSecretName=s", "hosts")):
            self.assertIn(named, helm("template", ".", *TLS, "--set", value).stderr)

    def test_a_policy_from_a_spreadsheet_reaches_the_nodes_unchanged(self):
        file = self.dir / "policy.csv"
        for text in ("\ufeffp;zoë;**;read\r\n", 'sep=,\r"p","a","**","read"\r', "p\ta\t**\tread"):
            file.write_bytes(text.encode())
            objects = render(*TLS, "--set-file", f"auth.policy={file}")
            self.assertEqual(objects["ConfigMap/cairn"]["data"]["policy.csv"], text)
        file.write_text("p,a,**,read", "utf-16")
        self.assertIn("UTF-16", helm("template", ".", *TLS, "--set-file", f"auth.policy={file}").stderr)

    def test_an_upgrade_that_reuses_older_values_renders_the_same(self):
        later = ("env envFrom volumes volumeMounts serviceAccount service startupProbe livenessProbe readinessProbe "
                 "auth.issuer auth.audience tls.publicSecretName webhooks kafka history securityContext "
                 "updateStrategy networkPolicy.peers").split()
        objects = render(*TLS, "--set", ",".join(f"{name}=null" for name in later))
        self.assertEqual(objects, render(*TLS))
        _, container = pod_of(objects)
        self.assertEqual([container[f"{name}Probe"].get("failureThreshold") for name in PROBES], [300, 6, None])

    def test_values_reach_the_pod(self):
        objects = render(*TLS, *example(self.dir, "role-arn"), *example(self.dir, "issuer"),
                         "--set", ",".join(f"{name}Probe.failureThreshold={len(name)}" for name in PROBES),
                         "--set", "env[0].name=CAIRN_LOG_FORMAT,env[0].value=text,env[1].name=B,env[1].value=false",
                         "--set-json", 'env[2]={"name":"N","value":20000000},env[3]={"name":"T","value":"a: \\"b #"}')
        spec, container = pod_of(objects)
        self.assertEqual([container[f"{name}Probe"]["failureThreshold"] for name in PROBES], [7, 8, 9])
        self.assertEqual([one["value"] for one in container["env"] if one["name"] in ("CAIRN_LOG_FORMAT", *"BNT")],
                         ["text", "false", "20000000", 'a: "b #'])
        self.assertEqual(objects["ServiceAccount/" + spec["serviceAccountName"]]["metadata"]["annotations"],
                         {"eks.amazonaws.com/role-arn": "arn:aws:iam::123456789012:role/cairn"})
        self.assertLessEqual({"--auth-jwks=https://login.example/.well-known/jwks.json", "--auth-audience=cairn",
                              "--auth-issuer=https://login.example/"}, set(container["args"]))
        self.assertNotIn("jwks.json", objects["ConfigMap/cairn"]["data"])
        existing = render("--set", "serviceAccount.name=ours")
        self.assertEqual(pod_of(existing)[0]["serviceAccountName"], "ours")
        self.assertNotIn("ServiceAccount/ours", existing)

    def test_ids_are_set_or_left_to_the_platform(self):
        def ids(*values):
            context = pod_of(render(*values))[0]["securityContext"]
            return [context.get(name) for name in ("runAsUser", "runAsGroup", "fsGroup")]
        self.assertEqual(ids("--set-json", 'securityContext={"runAsUser":1000660000,"runAsGroup":0}'),
                         [1000660000, 0, 10001])
        self.assertEqual(ids(*example(self.dir, "runAsGroup")), [None] * 3)

    def test_webhooks_get_their_hosts_and_their_key(self):
        spec, container = pod_of(render(*example(self.dir, "keySecret")))
        self.assertIn("--webhook-allow=hooks.example.com,*.shop.svc.cluster.local,10.96.0.0/12", container["args"])
        [volume] = [one for one in spec["volumes"] if one.get("secret", {}).get("secretName") == "cairn-webhooks"]
        [mount] = [one for one in container["volumeMounts"] if one["name"] == volume["name"]]
        self.assertIn(f"--webhook-key-file={mount['mountPath']}/key", container["args"])
        self.assertIn("webhooks.keySecret", helm("template", ".", "--set", "webhooks.allow={a.example}").stderr)

    def test_history_gets_its_flags(self):
        def flags(*values):
            return {one for one in pod_of(render(*values))[1]["args"] if one.startswith("--history")}
        self.assertEqual(flags(), set())
        self.assertEqual(flags(*example(self.dir, "cacheSize"), *example(self.dir, "cairn-s3")),
                         {"--history-target=s3://history/cairn", "--history-after-ms=6h", "--history-cache-bytes=2GiB"})
        self.assertEqual(flags(*example(self.dir, "claimName"), "--set", "args={--retention-bytes=0}",
                               "--set-json", 'history={"target":"/backups/old","after":0,"cacheSize":20000000}'),
                         {"--history-target=/backups/old", "--history-after-ms=0", "--history-cache-bytes=20000000"})

    def test_history_that_cannot_work_is_refused(self):
        values = (*example(self.dir, "cacheSize"), *example(self.dir, "claimName"))
        for value, named in (("history.target=", "need history.target"), ("history.target=s3://", "s3://BUCKET"),
                             ("history.target=/var/lib/cairn/old", "share"), ("history.target=/backups2", "share"),
                             ("history.target=/backups/old,volumeMounts[0].readOnly=true", "share"),
                             ("history.target=/backups/old,volumes[0].persistentVolumeClaim=null", "share"),
                             ("args={--retention-bytes=1GiB}", "combined"), ("args={--retention-bytes,5}", "combined"),
                             ("env[0].name=CAIRN_RETENTION_BYTES,env[0].value=1GiB", "combined")):
            self.assertIn(named, helm("template", ".", *values, "--set", value).stderr, value)

    def test_outside_clients_reach_the_client_ports_and_never_the_peer_port(self):
        outside = (*example(self.dir, "LoadBalancer"), "--set", "tls.issuerRef.name=ca,hosts={log.example,192.0.2.1}")
        block = {"ipBlock": {"cidr": "10.0.0.0/8"}}
        ports = {"ports": [{"port": 8080}, {"port": 9080}]}  # without "from", a rule admits everyone
        for values, rules in (((), [{**ports, "from": [{"podSelector": {}}]}]),
                              (("--set", "serviceType=NodePort"), [ports]),
                              ((*outside, "--set-json", "networkPolicy.clients=[]"), []),
                              ((*outside, "--set-json", f"networkPolicy.clients=[{json.dumps(block)}]"),
                               [{**ports, "from": [block]}]),
                              (outside, [ports])):
            objects = render(*TLS, *values)
            policy = objects["NetworkPolicy/cairn"]["spec"]
            self.assertEqual(policy["policyTypes"], ["Ingress"])
            self.assertEqual(policy["ingress"][0]["from"], [{"podSelector": policy["podSelector"]}])
            self.assertEqual(policy["ingress"][1:], rules)
        service, certificate = objects["Service/cairn"], objects["Certificate/cairn"]["spec"]
        self.assertEqual([one["port"] for one in service["spec"]["ports"]], [8080, 9080])
        self.assertEqual(service["spec"]["loadBalancerSourceRanges"], ["203.0.113.0/24"])
        self.assertEqual(list(service["metadata"]["annotations"].values()), ["log.example"])
        self.assertEqual((certificate["dnsNames"][-1], certificate["ipAddresses"]), ("log.example", ["192.0.2.1"]))

    def test_the_nodes_of_another_site_reach_the_peer_port(self):
        policy = render(*example(self.dir, "--standby"))["NetworkPolicy/cairn"]["spec"]
        self.assertEqual([rule["from"] for rule in policy["ingress"] if {"port": 7080} in rule["ports"]],
                         [[{"podSelector": policy["podSelector"]}, {"ipBlock": {"cidr": "10.1.0.0/16"}}]])
        self.assertIn("peers", helm("template", ".", "--set-json", "networkPolicy.peers=[{}]").stderr)

    def test_the_kafka_port_is_only_for_clients_inside(self):
        self.assertNotIn("9092", json.dumps([one for name, one in render().items() if name != "ConfigMap/cairn"]))
        for kind, on_service in (("ClusterIP", True), ("LoadBalancer", False)):
            objects = render(*TLS, *example(self.dir, "kafka"), "--set", f"serviceType={kind}")
            self.assertEqual(9092 in [one["port"] for one in objects["Service/cairn"]["spec"]["ports"]], on_service)
            rules = objects["NetworkPolicy/cairn"]["spec"]["ingress"]
            self.assertEqual([rule.get("from") for rule in rules if {"port": 9092} in rule["ports"]],
                             [[{"podSelector": {}}]])
        refused = helm("template", ".", "--set", "kafka.enabled=true,env[0].name=CAIRN_KAFKA")
        self.assertIn("CAIRN_KAFKA", refused.stderr)

    def test_the_dashboard_shows_metrics_that_exist(self):
        documented = (REPOSITORY / "docs/reference/metrics.md").read_text()
        for panel in json.loads((CHART / "files/dashboard.json").read_text())["panels"]:
            name = re.search(r"(\w+?)(_bucket)?\{", panel["targets"][0]["expr"])[1]
            self.assertTrue(f"| `{name}` |" in documented, name)


class Rehearsal(Case):
    def setUp(self):
        super().setUp()
        self.addCleanup(os.umask, os.umask(0o022))  # pods run as another user
        self.release = self.enterContext(Release(self.dir, self.enterContext(Network(5))))
        self.credentials = []
        self.sent = 0

    def client(self, *arguments):
        """The command of a client in the namespace, which knows only the Service."""
        words = ["/usr/local/bin/cairn", "-s", SERVICE, "--retry", PATIENCE_S, *self.credentials, *arguments]
        return self.release.contained({"/test": self.dir}, "0:0", words)

    def tool(self, *command, **options):
        environment = {**clean_environment(), "PATH": f"{bin_dir()}:{os.environ['PATH']}"}
        done = subprocess.run(command, cwd=self.dir, env=environment, capture_output=True, text=True, **options)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def cairn(self, *arguments, **options):
        return self.tool(*self.client(*arguments), **options)

    def settled(self):
        """Waits until exactly the pods are voters, at their present addresses. Returns the cluster's id."""
        def cluster():
            return json.loads(self.cairn("cluster", "members", "-o", "json"))
        pods = {(pod.name, f"{pod.address}:7080", "voter") for pod in self.release.pods.values()}
        wait_until(lambda: {(one["id"], one["peer"], one["role"]) for one in cluster()["members"]} == pods,
                   PATIENCE_S, cluster)
        return cluster()["cluster_id"]

    @contextlib.contextmanager
    def load(self):
        """Runs one `cairn append` throughout. Afterwards each of its lines must be stored once, in order."""
        writer = subprocess.Popen(self.client("--timeout", "5", "append", "-q"), stdin=subprocess.PIPE, bufsize=0,
                                  env=clean_environment())
        self.addCleanup(writer.kill)
        enough = threading.Event()

        def feed():
            with writer.stdin:
                while not enough.wait(0.005) or self.sent == 0:
                    writer.stdin.write(b"%d\n" % self.sent)
                    self.sent += 1
        threading.Thread(target=feed, daemon=True).start()
        try:
            yield
        finally:
            enough.set()
        self.assertEqual(writer.wait(2 * PATIENCE_S), 0)
        self.assertEqual(self.cairn("read", "--format", "raw").split(), [str(n) for n in range(self.sent)])

    def test_pods_are_scaled_upgraded_and_moved_under_load(self):
        release = self.release
        release.apply(render(*QUICK))
        cluster_id = self.settled()
        with self.load():
            first = release.pods[0]
            release.apply(render(*QUICK, "--set", "replicas=5"))
            self.settled()
            self.assertIs(release.pods[0], first, "scaling restarts no pod")
            for name in ("cairn-4", "cairn-3"):
                self.cairn("cluster", "remove", name)
            release.apply(render(*QUICK, "--set", "image.name=cairn:next"))
            self.assertIsNot(release.pods[0], first)
            self.settled()
            release.kill(0, 1, 2)
            alone = release.create(0)
            local = pod_of(render("--set", "readinessProbe.check=local"))[1]["readinessProbe"]
            wait_until(lambda: alone.passes(local), PATIENCE_S, alone.log.read_text)  # without a majority
            self.assertFalse(alone.is_ready())
            release.restore()
            self.assertEqual(self.settled(), cluster_id)

    def test_pod_0_without_its_disk_does_not_create_a_second_cluster(self):
        release = self.release
        release.apply(render(*QUICK, "-f", "values-single.yaml"))
        cluster_id = self.settled()
        self.cairn("append", input="7\n")
        release.delete(0)
        release.restore()
        release.apply(render(*QUICK, "-f", "values-single.yaml", "--set", "replicas=3"))
        self.settled()
        self.cairn("append", input="8\n")
        for pod in release.pods.values():  # it has the last change of the members too
            self.assertEqual(pod.spawn("cairn", "--retry", "60", "read", stdout=subprocess.DEVNULL).wait(), 0)
        release.kill(0, 1, 2)
        shutil.rmtree(self.dir / "data-cairn-0")
        empty = release.create(0)
        wait_until(empty.log.read_text, PATIENCE_S, "pod 0 has looked for the others")
        release.create(1)
        release.create(2)
        release.wait_ready(1, 2)
        self.assertEqual(empty.process.wait(PATIENCE_S), 2, "refused, because it has lost what it acknowledged")
        release.kill(0)
        self.cairn("cluster", "remove", "cairn-0")
        release.restore()
        self.assertEqual(self.settled(), cluster_id)
        self.assertEqual(self.cairn("read", "--format", "raw"), "7\n8\n")

    def test_pod_0_finds_a_pod_of_kubectl_scale_although_dns_is_behind(self):
        release = self.release
        release.apply(render(*QUICK, "-f", "values-single.yaml"))
        release.statefulset["replicas"] = 2
        release.restore()
        cluster_id = self.settled()
        self.cairn("cluster", "remove", "cairn-0")
        release.delete(0)
        shutil.rmtree(self.dir / "data-cairn-0")
        release.pods[1].name = "hidden"
        empty = release.create(0)
        self.assertIn("DNS does not show", wait_until(empty.log.read_text, PATIENCE_S, "pod 0 has looked"))
        release.pods[1].name = "cairn-1"
        release.publish()
        release.restore()
        self.assertEqual(self.settled(), cluster_id)

    def test_a_second_site_creates_no_cluster_however_it_is_told(self):
        east = self.enterContext(Member(self.dir / "east", "east", host="10.77.0.254")).start()
        self.release.write("Secret/west", {"CAIRN_STANDBY": "true", "CAIRN_JOIN": east.peer})
        self.release.write("Secret/file", {"west.toml": f"standby=true\r\njoin = [ # east\r\n  '{east.peer}',\r\n]"})
        file = {"volumes": [{"name": "file", "secret": {"secretName": "file"}}],
                "volumeMounts": [{"name": "file", "mountPath": "/file"}]}
        variable = {"env": [{"name": "CAIRN_STANDBY", "value": True}]}
        for role, is_added, values in (
                ("standby", True, variable),
                ("standby", True, {"args": ["--standby=1"]}),
                ("standby", False, {"args": ["--standby", f"--join={east.peer}"], "replicas": 2}),
                ("standby", False, {"envFrom": [{"secretRef": {"name": "west"}}]}),
                ("standby", False, {**file, "args": ["--config", "/file/west.toml"]}),
                ("standby", False, {**file, "env": [{"name": "CAIRN_CONFIG", "value": "/file/west.toml"}]}),
                ("voter", False, {**variable, "args": ["--join", east.peer, "--standby=false"]})):
            values = {"replicas": 1, "drainSeconds": 0, **values}
            values["args"] = [*values.get("args", []), "--prefill-bytes=1MiB"]
            (self.dir / "values.json").write_text(json.dumps(values))
            self.release.install(render("-f", self.dir / "values.json"))
            pods = [self.release.create(ordinal) for ordinal in range(values["replicas"])]
            if is_added:
                wait_until(lambda pod=pods[0]: pod.passes(pod.container["livenessProbe"]), PATIENCE_S, values)
                self.tool("cairn", "-s", east.url, "cluster", "add", pods[0].name, f"{pods[0].address}:7080")
            self.release.restore()
            for pod in pods:
                self.assertRegex(self.tool("cairn", "-s", east.url, "cluster", "members"),
                                 rf"{pod.name} +\w+ +{role}", values)
                self.tool("cairn", "-s", east.url, "--retry", "60", "cluster", "remove", pod.name)
                self.release.kill(pod.ordinal)
                shutil.rmtree(self.dir / f"data-{pod.name}")

    def test_pods_back_up_to_a_volume(self):
        self.release.write("Secret/settings", {"every": "1s"})
        interval = {"name": "CAIRN_BACKUP_INTERVAL_MS",
                    "valueFrom": {"secretKeyRef": {"name": "settings", "key": "every"}}}
        self.release.apply(render(*example(self.dir, "claimName"), "-f", "values-single.yaml",
                                  "--set-json", f"env=[{json.dumps(interval)}]"))
        self.cairn("append", input='"worth keeping"\n')

        def copied():
            with contextlib.suppress(FileNotFoundError):  # renamed meanwhile
                return holders(self.dir / "cairn-backups/cairn", b"worth keeping")
        wait_until(copied, PATIENCE_S, self.release.pods[0].log.read_text)

    def test_pods_call_a_bucket_with_the_key_of_a_secret(self):
        with self.release.beside(0):
            bucket = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        bucket.settimeout(PATIENCE_S)
        self.release.write("Secret/cairn-s3", {"AWS_ACCESS_KEY_ID": "OURKEY", "AWS_SECRET_ACCESS_KEY": "secret",
                                               "AWS_ENDPOINT_URL": "http://%s:%d" % bucket.getsockname()})
        self.release.apply(render(*example(self.dir, "cairn-s3"), "-f", "values-single.yaml"))
        with bucket.accept()[0] as connection, connection.makefile() as request:
            head = "".join(itertools.takewhile(str.strip, request))
        self.assertRegex(head, r"(?s)^\w+ /backups.*Credential=OURKEY/\d+/eu-west-1/s3/")

    def make_certificates(self):
        """With the commands of the documentation."""
        page = (REPOSITORY / "docs/operate/kubernetes.md").read_text()
        self.tool("bash", "-ec", re.search(r"^cairn certs init.*?(?=^kubectl)", page, re.S | re.M)[0])
        return {file.name: file.read_text() for file in (self.dir / "certs/pods").iterdir()}

    def serve_with_tls(self, objects, secret, *credentials):
        self.release.write("Secret/cairn-tls", secret)
        self.release.apply(objects)
        self.credentials = ["--ca", "/test/certs/ca.crt", *credentials]
        self.settled()
        with self.load():
            self.release.delete(0)
            self.release.restore()
            self.settled()

    def check_kcat(self):
        """Each pod is reachable by the name that clients are told, and its certificate has that name."""
        if not shutil.which("kcat"):
            self.skipTest("no kcat: run scripts/test")

        def kcat(server, *words, **options):
            tls = ("security.protocol=ssl", "ssl.ca.location=/test/certs/ca.crt",
                   "ssl.certificate.location=/test/certs/admin.crt", "ssl.key.location=/test/certs/admin.key")
            command = ["/usr/bin/kcat", "-b", server, "-m", PATIENCE_S, *words, *(f"-X{one}" for one in tls)]
            return self.tool(*self.release.contained({"/test": self.dir}, "0:0", command), timeout=2 * PATIENCE_S,
                             **options)

        def told():
            return sorted(one["name"] for one in json.loads(kcat(f"{SERVICE}:9092", "-L", "-J"))["brokers"])
        pods = [f"cairn-{n}.cairn-peers.logs.svc.cluster.local:9092" for n in range(3)]
        wait_until(lambda: told() == pods, PATIENCE_S, told)
        for pod in pods:
            kcat(pod, "-P", "-t", "pods", "-X", "enable.idempotence=true", input=f"{pod}\n")
        self.assertEqual(kcat(f"{SERVICE}:9092", "-C", "-t", "pods", "-c", len(pods)).split(), pods)

    def test_tls_from_a_secret_with_tokens(self):
        secret = self.make_certificates()
        (self.dir / "token").write_text(self.tool("cairn", "tokens", "create", "--subject", "admin"))
        objects = render(*QUICK, *TLS, *example(self.dir, "kafka"),
                         "--set-file", f"auth.jwks={self.dir}/certs/jwks.json")
        self.serve_with_tls(objects, secret, "--token-file", "/test/token")
        self.cairn("bench", "-c", "2", "-d", "1", "--warm-up", "0")
        other_host = [bin_dir() / "cairn", "--ca", self.dir / "certs/ca.crt", "-s", self.release.pods[0].address]
        unknown_ca = self.release.contained({}, "0:0", ["/usr/local/bin/cairn", "-s", f"https://{SERVICE}", "ready"])
        for command in ([*other_host, "ready"], unknown_ca):
            refused = subprocess.run(command, capture_output=True, env=clean_environment())
            self.assertEqual(refused.returncode, 3, refused.stderr)
        self.check_kcat()

    def test_an_outside_client_needs_only_a_public_ca_and_a_token_of_the_provider(self):
        self.release.write("Secret/cairn-tls", self.make_certificates())
        public_ca, key = Pair(self.dir, "public-ca"), SigningKey(self.dir / "key")
        public = Pair(self.dir, "public", public_ca, "DNS:log.example")
        self.release.write("Secret/public", {"tls.crt": public.cert.read_text(), "tls.key": public.key.read_text()})
        with self.release.beside(0):
            provider = self.enterContext(Provider(self.dir))
        provider.publish(key.jwk)
        self.release.write("Secret/login", {"ca.crt": provider.ca.cert.read_text()})
        self.release.apply(render(
            *TLS, "-f", "values-single.yaml", *example(self.dir, "LoadBalancer"), *example(self.dir, "issuer"),
            "--set", f"tls.publicSecretName=public,auth.jwks={provider.url},args={{--auth-jwks-ca=/login/ca.crt}}",
            "--set", "volumes[0].name=login,volumes[0].secret.secretName=login",
            "--set", "volumeMounts[0].name=login,volumeMounts[0].mountPath=/login"))
        pod = self.release.pods[0]

        def append(*headers):
            return self.tool(
                "curl", "-sS", "--noproxy", "*", "--resolve", f"log.example:8080:{pod.address}", "-o", os.devnull,
                "--cacert", public_ca.cert, "--oauth2-bearer", key.token(iss="https://login.example/"),
                "-w", "%{http_code}", *headers, "--json", "7", "https://log.example:8080/v1/streams/default/records")
        wait_until(lambda: append() == "201", PATIENCE_S, pod.log.read_text)
        self.assertEqual(append("-H", "Host: other.example"), "403")
        self.credentials = ["--ca", "/test/certs/ca.crt", "--cert", "/test/certs/admin.crt",
                            "--key", "/test/certs/admin.key"]
        self.assertEqual(self.cairn("read", "--format", "raw", "--limit", "1"), "7\n")
        self.assertEqual(pod.spawn("cairn", "--quiet", "--retry", "60", "ready").wait(), 0)

    def test_tls_from_cert_manager_with_required_client_certificates(self):
        authority = self.make_certificates()["ca.crt"]
        objects = render(*QUICK, *TLS, "--set", "tls.issuerRef.name=ca,tls.clientCerts=required,kafka.enabled=true")
        wanted = objects["Certificate/cairn"]["spec"]
        names = [f"DNS:{name}" for name in wanted["dnsNames"]] + [f"URI:{uri}" for uri in wanted["uris"]]
        usages = [usage.replace(" auth", "Auth") for usage in wanted["usages"] if usage.endswith(" auth")]
        certificate = self.tool(
            "openssl", "req", "-CA", "certs/ca.crt", "-CAkey", "certs/ca.key", "-newkey", "ec", "-pkeyopt",
            "ec_paramgen_curve:P-256", "-noenc", "-keyout", "tls.key", "-subj", f"/CN={wanted['commonName']}",
            "-addext", "basicConstraints=CA:FALSE", "-addext", f"subjectAltName={','.join(names)}",
            "-addext", f"extendedKeyUsage={','.join(usages)}")
        secret = {"ca.crt": authority, "tls.crt": certificate, "tls.key": (self.dir / "tls.key").read_text()}
        self.serve_with_tls(objects, secret, "--cert", "/test/certs/admin.crt", "--key", "/test/certs/admin.key")
        self.check_kcat()


if __name__ == "__main__":
    main()
