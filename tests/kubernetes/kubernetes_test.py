#!/usr/bin/env python3
"""The Helm chart and the commands of docs/operate/kubernetes.md on a real cluster. See docs/internals/testing.md."""

import collections
import json
import os
import re
import secrets
from pathlib import Path

from harness.case import REPOSITORY, cache_dir, main
from release import CHART, SMALL, ReleaseCase, eventually, image_of, require_named_cluster

OLD_RELEASE = "32100909"
UPGRADE = f"helm upgrade cairn {CHART} --reuse-values"


class Operations(ReleaseCase):
    def test_pod_0_with_a_new_volume_joins_the_pods_of_kubectl_scale(self):
        self.install("replicas=1")
        self.cairn("append", "7")
        self.sh("kubectl scale statefulset cairn --replicas 3")
        self.wait_ready(0, 1, 2)
        self.replace_volume(0)
        self.assert_all_pods_have("7")
        self.assertIn("--set replicas=3", self.attempt(UPGRADE).stderr)
        self.sh(f"{UPGRADE} --set replicas=3")

    def test_pods_that_move_never_retire(self):
        def addresses():
            return {name: pod["status"]["podIP"] for name, pod in self.pods().items()}
        self.install()
        stored = []
        everyone = "cairn-0 cairn-1 cairn-2"
        for words in ("cairn-0", "cairn-1", "cairn-2 --grace-period=1", everyone, f"{everyone} --grace-period=1"):
            before = addresses()
            self.sh(f"kubectl delete pod {words}")
            self.wait_ready(0, 1, 2)
            self.note(f"{words}: from {before} to {addresses()}")
            stored.append(str(len(stored)))
            self.cairn("append", stored[-1])
            self.assert_all_pods_have(" ".join(stored))
            for pod in before:
                self.sh(f"kubectl exec {pod} -- sh -c 'test ! -e /var/lib/cairn/retired'")

    def test_a_second_release_keeps_standbys(self):
        self.install("replicas=1")
        self.cairn("append", "7")
        self.sh(f"helm install cairn-west {CHART} --set '{SMALL},image.name={self.image},replicas=2' "
                f"--set env[0].name=CAIRN_STANDBY,env[0].value=true --set 'args={{--prefill-bytes=1MiB,"
                f"--join=cairn-0.cairn-peers.{self.namespace}.svc.cluster.local:7080}}' "
                """--set-json 'networkPolicy.peers=[{"podSelector":{}}]'\n"""
                f"""{UPGRADE} --set-json 'networkPolicy.peers=[{{"podSelector":{{}}}}]'\n"""
                "kubectl rollout status statefulset/cairn-west --timeout 300s")
        self.assertEqual(len(re.findall(r"cairn-west-\d +alive +standby", self.cairn("cluster members"))), 2)
        self.assert_all_pods_have("7")

    def test_an_upgrade_keeps_the_majority_and_can_repair_a_pod(self):
        self.install()
        self.break_pod(0)
        self.wait_ready(1, 2)
        before = self.uids()
        self.assertIn("not ready: cairn-0", self.attempt(f"{UPGRADE} --set podAnnotations.a=b").stderr)
        self.sh(f"{UPGRADE} --set dashboard.enabled=true")
        repair, finish = self.documented("OnDelete").rsplit("\n", 1)
        self.sh(repair)
        self.assertEqual(self.uids()[1:], before[1:])
        self.sh(finish)
        self.wait_rollout()
        self.assertEqual([pod["spec"]["containers"][0]["resources"]["limits"] for pod in self.pods().values()],
                         [{"memory": "4Gi"}] * 3)

        # A bad upgrade stops at the first pod, and a plain one takes it back.
        self.sh(f"{UPGRADE} --set image.name=localhost/missing:0")
        self.wait_ready(0, 1)
        self.sh(f"{UPGRADE} --set image.name={self.image}")
        self.wait_rollout()

    def test_a_lone_survivor_is_not_ready_but_is_read_and_recovered(self):
        self.install()
        self.cairn("append", "7")
        self.assert_all_pods_have("7")
        self.sh("kubectl delete pvc/data-cairn-0 pvc/data-cairn-2 pod/cairn-0 pod/cairn-2")
        self.wait_ready()
        survivor = f"cairn-1.cairn-peers.{self.namespace}.svc.cluster.local"
        self.assertEqual(self.client(f"cairn -s {survivor} read --format raw"), "7\n")
        code = re.search(r"--confirm (\w+)", self.sh(self.documented("kind: Pod")))[1]
        self.sh(self.documented("CODE").replace("CODE", code))
        self.wait_ready(0, 1, 2)
        self.cairn("append", "8")
        self.assert_all_pods_have("7 8")

    def test_full_volumes_are_read_freed_and_grown(self):
        def megabytes(pod):
            return int(self.sh(f"kubectl exec {pod} -- df -m --output=size /var/lib/cairn").split()[1])

        def all_are_full():
            self.client(f"for n in $(seq 50); do head -c 200000 /dev/urandom | curl -s --data-binary @- "
                        f"-H Content-Type:application/octet-stream {streams}/junk/records; done")
            rest = [pod for pod in pods if "is full" not in self.attempt(f"kubectl exec {pod} -- cairn ready").stderr]
            if rest:  # a node says so only after it has refused a write
                self.attempt(f"kubectl exec {rest[0]} -- cairn cluster transfer-leader {rest[0]}")
            return not rest
        self.install("storage.size=24Mi")
        if megabytes("cairn-0") > 24:
            self.skipTest("this cluster's volumes are larger than their claims")
        streams, pods = f"{self.service}:8080/v1/streams", self.pods()
        self.cairn("append", "7")
        eventually(all_are_full, self.said)
        self.client(f"for n in $(seq 20); do curl -sS --fail {streams}/default/records/0; sleep 1; done")  # six probes
        self.client(f"curl -sS --fail --retry 30 -X DELETE {streams}/junk")
        self.cairn("append", "8")

        before = self.uids()
        self.sh(self.documented("orphan").replace("20Gi", "48Mi"))
        self.wait_rollout()
        self.assertEqual(self.uids(), before)
        self.replace_volume(2)
        self.assertGreater(megabytes("cairn-2"), 24)
        self.assert_all_pods_have("7 8")

    def test_600_uploads_fit_into_512_mib(self):
        self.install("resources.limits.memory=512Mi,args={--prefill-bytes=1MiB}")
        self.cairn("append", "7")
        target = f"{self.pods()['cairn-0']['status']['podIP']}:8080/v1/streams/large/records"
        # One curl makes at most 300 connections. The rate keeps all uploads open together.
        statuses = collections.Counter(re.findall(r"status=(\d+)", self.client(
            "head -c 1000000 /dev/urandom >/body; for half in a b; do "
            "curl -s --parallel --parallel-immediate --parallel-max 300 --limit-rate 300k -w 'status=%{http_code} ' "
            f"-H Content-Type:application/octet-stream --data-binary @/body '{target}#[1-300]' >/$half & "
            "done; wait; cat /a /b")))
        self.note(dict(statuses))
        self.assertEqual(statuses.total(), 600)
        self.assertGreater(statuses["201"], 0)
        self.cairn("append", "8")
        self.assert_all_pods_have("7 8")
        self.assertEqual([pod["status"]["containerStatuses"][0]["restartCount"] for pod in self.pods().values()],
                         [0, 0, 0])


class Secured(ReleaseCase):
    def install_with_tls(self, values, chart=CHART):
        self.sh(f"{self.documented('certs init').replace(CHART, chart)} --set '{SMALL}' --set '{values}'")
        self.sh("for f in ca.crt admin.crt admin.key; do kubectl exec -i client -- sh -c \"cat >/$f\" <certs/$f; done")
        self.credentials = "--ca /ca.crt --cert /admin.crt --key /admin.key"
        self.wait_rollout()

    def test_kafka_history_and_the_doctor_with_other_ids(self):
        secret = secrets.token_hex()
        self.start_pod("bucket", f"mkdir -p /data/history; HOME=/ MINIO_ROOT_USER=test MINIO_ROOT_PASSWORD={secret} "
                       "MINIO_UPDATE=off MINIO_CALLHOME_ENABLE=off MINIO_BROWSER=off minio server /data")
        self.sh("kubectl expose pod bucket --port 9000\n"
                "kubectl create secret generic s3 --from-literal AWS_ENDPOINT_URL=http://bucket:9000 "
                f"--from-literal AWS_ACCESS_KEY_ID=test --from-literal AWS_SECRET_ACCESS_KEY={secret}")
        self.install_with_tls("kafka.enabled=true,history.target=s3://history/cairn,history.after=1s,"
                              "env[0].name=CAIRN_BUCKET_SETTLE_MS,env[0].value=1s,"
                              "envFrom[0].secretRef.name=s3,securityContext.runAsUser=1000660000,"
                              "securityContext.runAsGroup=0,securityContext.fsGroup=1000660000")
        self.assertIn("Uid:\t1000660000", self.sh("kubectl exec cairn-0 -- cat /proc/1/status"))
        kcat = (f"kcat -b {self.service}:9092 -m 90 -t numbers -X security.protocol=ssl -X ssl.ca.location=/ca.crt "
                "-X ssl.certificate.location=/admin.crt -X ssl.key.location=/admin.key")
        self.client(f"seq -f %01000g 2000 | {kcat} -P -X enable.idempotence=true -X batch.size=50000")
        log = f"curl -sS --cacert /ca.crt --cert /admin.crt --key /admin.key https://{self.service}:8080/v1/log"
        eventually(lambda: json.loads(self.client(log))["history"]["local_from"] > 0, self.said)
        self.assertEqual(list(map(int, self.client(f"{kcat} -C -c 2000").split())), list(range(1, 2001)))
        self.assertNotIn("Cannot", self.cairn("doctor"))
        # Only one certificate has this name, so that pod must ask the others, as behind a forwarded port.
        self.client(f"cairn -s cairn-0.cairn-peers.{self.namespace}.svc.cluster.local {self.credentials} doctor")

    def install_the_old_release(self, values):
        programs = Path(os.environ.get("CAIRN_OLD_BIN_DIR") or cache_dir() / "releases" / OLD_RELEASE)
        if not programs.exists():
            self.skipTest(f"{programs} is missing: scripts/test --long builds it")
        self.sh(f"mkdir old; git -C '{REPOSITORY}' archive {OLD_RELEASE}:{CHART} | tar -x -C old")
        self.install_with_tls(f"image.name={image_of(programs)},{values}", "./old")
        self.cairn("append", "7")

    def upgrade_with_the_old_image_and_then_the_new(self, options=""):
        for more in (options, f"--set image.name={self.image}"):
            self.sh(f"{UPGRADE} {more}")
            self.wait_rollout()
            self.assertEqual(self.cairn("read --format raw"), "7\n")
        self.break_pod(1)
        self.break_pod(2)
        self.wait_ready()  # the new probe is in use

    def test_the_old_chart_is_upgraded(self):
        self.install_the_old_release("tls.clientCerts=optional")
        self.upgrade_with_the_old_image_and_then_the_new()

    def test_the_same_after_a_repair_and_with_required_client_certificates(self):
        self.install_the_old_release("tls.clientCerts=required")
        repair = f"{UPGRADE} --set updateStrategy=OnDelete"
        if advice := re.search("First run: (.*)", self.attempt(repair).stderr):  # only with Helm 4
            self.sh(advice[1])
        self.sh(repair)
        self.upgrade_with_the_old_image_and_then_the_new("--set updateStrategy=RollingUpdate")


if __name__ == "__main__":
    require_named_cluster()
    main()
