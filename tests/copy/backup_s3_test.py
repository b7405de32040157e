"""Backups in buckets of MinIO: as people set them up, and with faults."""

import itertools
import os
import re
import ssl
import tempfile
import unittest
import urllib.parse
from pathlib import Path

from harness.backups import BackupCase, contents, fill, holders
from harness.buckets import DOMAIN, KEY, SECRET, Front, Minio, nginx_before
from harness.case import main, wait_until
from harness.secure import openssl
from harness.streams import path

REGION = "eu-west-3"


class BucketCase(BackupCase):
    minio = None

    def setUp(self):
        super().setUp()
        if BucketCase.minio is None:
            directory = tempfile.TemporaryDirectory()
            unittest.addModuleCleanup(directory.cleanup)
            BucketCase.minio = Minio(Path(directory.name), REGION)
            unittest.addModuleCleanup(BucketCase.minio.close)
        for name in list(os.environ):
            if name.startswith("AWS_") or name.lower().endswith("_proxy"):
                del os.environ[name]
        self.front = self.enterContext(Front(self.minio))
        # If an endpoint were ignored, the request for AWS would end at this proxy.
        self.addCleanup(lambda: self.assertEqual(self.front.tunnels, []))
        self.env = {"HOME": str(self.dir), "https_proxy": self.front.url, "AWS_ENDPOINT_URL": self.minio.url,
                    "AWS_REGION": REGION, "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET}
        self.use_bucket()

    def use_bucket(self, fields=None):
        self.bucket = self.minio.bucket(fields)
        self.target = f"s3://{self.bucket}/some/path"

    def unset(self, *names):
        for name in names:
            del self.env[name]

    def round_trip(self):
        api = self.cluster()
        fill(api, "a", 2)
        self.cairn("backup", self.target)
        self.assertTrue(contents(self.restored()) == contents(api))

    def stored(self, text):
        return holders(self.minio.data / self.bucket, text)


class Setups(BucketCase):
    def test_a_path_may_have_any_characters(self):
        folder = "Zoë's a+b=c&d/100% <日本>?#~*"
        self.target = f"s3://{self.bucket}/{folder}"
        self.env["AWS_ENDPOINT_URL"] = self.front.url
        self.round_trip()
        self.assertIn(f"{folder}/backup-0000000001", self.minio.keys(self.bucket))
        for other in ("-2", "/2"):
            self.cairn("backup", self.target + other)
            said = self.cairn("restore", self.target, "--as", "old/", "--dry-run", code=int(other == "/2")).stderr
        self.assertIn(f"{self.target}/2: backup 1", said.decode())

    def test_the_region_need_not_be_set(self):
        self.unset("AWS_REGION")
        self.round_trip()

    def test_mistakes_are_named(self):
        self.cluster().append("a", 1)
        self.assertIn(b"NoSuchBucket", self.cairn("backup", "s3://missing/path", code=1).stderr)
        for name, code in (("AWS_SECRET_ACCESS_KEY", "SignatureDoesNotMatch"), ("AWS_ACCESS_KEY_ID", "InvalidAccess")):
            self.env[name] = "wrong"
            self.assertRegex(self.cairn("backup", self.target, code=1).stderr.decode(), f"{code}.*{name}")
        self.unset("AWS_ACCESS_KEY_ID")
        self.assertIn(b"no credentials", self.cairn("backup", self.target, code=2).stderr)

    def test_a_profile_saved_on_windows_gives_everything(self):
        self.unset("AWS_ENDPOINT_URL", "AWS_REGION", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
        self.env["AWS_PROFILE"] = "work"
        (self.dir / ".aws").mkdir()
        (self.dir / ".aws/config").write_text(
            f"[profile work]\nregion = {REGION}\nendpoint_url = {self.minio.url}/\n", "utf-8-sig", newline="\r\n")
        (self.dir / ".aws/credentials").write_text(
            f"[work]\naws_access_key_id = {KEY}\naws_secret_access_key = {SECRET}", "utf-16", newline="\r\n")
        self.round_trip()

    def test_a_web_identity_gets_a_temporary_key(self):
        forms = []

        def sts(request, _):
            forms.append(dict(urllib.parse.parse_qsl(request.body.decode())))
            return 200, {}, self.minio.temporary_key()
        self.front.fault = sts
        self.unset("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
        (self.dir / "token").write_text("a.b.c\n")
        self.env |= {"AWS_WEB_IDENTITY_TOKEN_FILE": str(self.dir / "token"), "AWS_ROLE_ARN": "arn:aws:iam::1:role/r",
                     "AWS_ENDPOINT_URL_STS": self.front.url}
        self.round_trip()
        # One for the backup, and two for the restore, which first looks for targets inside this one.
        self.assertEqual(forms, 3 * [{"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15",
                                      "RoleArn": "arn:aws:iam::1:role/r", "RoleSessionName": "cairn",
                                      "WebIdentityToken": "a.b.c"}])

    def test_behind_nginx_on_the_default_port_both_addressing_styles_work(self):
        port = self.enterContext(nginx_before(self.minio, self.dir, "client_max_body_size 0;"))
        self.env |= {"http_proxy": f"http://127.0.0.1:{port}", "AWS_ENDPOINT_URL": f"http://{DOMAIN}"}
        self.round_trip()
        self.env |= {"AWS_ENDPOINT_URL": f"http://{DOMAIN}:80/", "AWS_CONFIG_FILE": str(self.dir / "config")}
        (self.dir / "config").write_text("[default]\ns3 =\n  addressing_style = virtual\n")
        self.cairn("backup", "verify", self.target)
        for url in (f"{DOMAIN}/{self.bucket}/some/path/", f"{self.bucket}.{DOMAIN}/some/path/"):
            self.assertIn(f"GET http://{url}", (self.dir / "access.log").read_text())

    def test_the_upload_limit_of_nginx_is_named(self):
        port = self.enterContext(nginx_before(self.minio, self.dir, ""))
        self.env["AWS_ENDPOINT_URL"] = f"http://{DOMAIN}"
        self.env["http_proxy"] = f"http://127.0.0.1:{port}"
        fill(self.cluster(), "a", 2)
        self.assertIn(b"client_max_body_size", self.cairn("backup", self.target, code=1).stderr)

    def test_an_intermediate_ca_alone_is_enough_to_trust_the_server(self):
        def issue(name, extension, issuer=None):
            signer = ["-CA", self.dir / f"{issuer}.crt", "-CAkey", self.dir / f"{issuer}.key"] if issuer else []
            openssl("req", "-x509", "-newkey", "ed25519", "-noenc", "-keyout", self.dir / f"{name}.key",
                    "-out", self.dir / f"{name}.crt", "-subj", f"/CN={name}", "-addext", extension, *signer)
        issue("root", "keyUsage=keyCertSign")
        issue("middle", "keyUsage=keyCertSign", "root")
        issue("server", "subjectAltName=IP:127.0.0.1", "middle")
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.dir / "server.crt", self.dir / "server.key")
        self.env["AWS_ENDPOINT_URL"] = self.enterContext(Front(self.minio, tls)).url
        self.assertIn(b"AWS_CA_BUNDLE", self.cairn("backup", "list", self.target, code=1).stderr)
        self.env["AWS_CA_BUNDLE"] = str(self.dir / "middle.crt")
        self.round_trip()


class Erasing(BucketCase):
    def erase_a_secret(self):
        api = self.cluster()
        api.append_many({"cut": ["SECRET", "kept"], "gone": ["SECRET"]})
        self.cairn("backup", self.target)
        api.append("cut", "also kept")
        self.cairn("backup", self.target, "--full")
        self.minio.call("DELETE", f"/{self.bucket}/some/path/backup-0000000002")  # as if killed just before the end
        api.call("POST", path("cut", "/trim"), {"before_offset": 1}, 200)
        api.call("DELETE", path("gone"), status=204)
        self.assertNotEqual(self.stored(b"SECRET"), [])
        said = self.erase().stderr
        self.assertEqual(self.restored().values("cut"), ["kept", "also kept"])
        return said

    def keep_versions(self):
        self.minio.call("PUT", f"/{self.bucket}", "versioning=",
                        b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")

    def test_nothing_is_left_of_an_interrupted_backup_or_a_trimmed_batch(self):
        def like_r2(request, forward):
            """It gives version ids, and keeps no versions."""
            if "versioning" in request.path:
                return 403, {}, b""
            status, fields, body = forward()
            return status, {**fields, "x-amz-version-id": "7e6b"}, body

        self.env["AWS_ENDPOINT_URL"] = self.front.url
        self.front.fault = like_r2
        self.assertNotIn(b"warning", self.erase_a_secret())
        self.assertEqual(self.stored(b"SECRET"), [])

    def test_a_versioned_bucket_is_reported_even_if_the_key_may_not_ask(self):
        self.keep_versions()
        self.env["AWS_ENDPOINT_URL"] = self.front.url
        self.front.fault = lambda request, _: "versioning" in request.path and (403, {}, b"")
        self.assertIn(b"not erased", self.erase_a_secret())
        self.assertNotEqual(self.stored(b"SECRET"), [])

    def test_a_bucket_with_object_lock_takes_backups_and_is_reported(self):
        self.use_bucket({"x-amz-bucket-object-lock-enabled": "true"})
        self.minio.call("PUT", f"/{self.bucket}", "object-lock=",
                        b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"
                        b"<DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention>"
                        b"</Rule></ObjectLockConfiguration>")
        # AWS insists on a checksum, whatever this version of MinIO does.
        self.env["AWS_ENDPOINT_URL"] = self.front.url
        self.front.fault = lambda request, _: (request.command == "PUT" and "Content-MD5" not in request.headers
                                               and (400, {}, b""))
        self.assertIn(b"not erased", self.erase_a_secret())

    def test_a_schedule_warns_of_versions(self):
        self.keep_versions()
        self.cluster("--backup-target", self.target, "--backup-interval-ms", "1s", "--backup-keep", "1").append("a", 1)
        wait_until(lambda: "not erased" in self.node.output(), 120, self.node.output)


class Faults(BucketCase):
    def setUp(self):
        super().setUp()
        self.env["AWS_ENDPOINT_URL"] = self.front.url

    def answer_for_records(self, method, status, body=b""):
        self.front.fault = lambda request, _: (request.command == method and "/records-" in request.path
                                               and (status, {}, body))

    def test_a_busy_bucket_takes_backups_and_gives_them_back(self):
        api = self.cluster()
        requests = itertools.count(1)
        self.front.fault = lambda *_: next(requests) % 7 == 0 and (503, {}, b"<Error><Code>SlowDown</Code></Error>")
        for flags in ([], ["--full"], []):
            fill(api, "a", 1)
            self.cairn("backup", self.target, *flags)
        self.cairn("backup", "prune", self.target, "--keep", 1)
        self.assertEqual(list(self.backups()), [3])
        self.assertTrue(contents(self.restored()) == contents(api))

    def test_a_bucket_that_lies_or_is_full_gives_no_backup(self):
        self.cluster().append("a", 1)
        for fault in (("PUT", 200), ("GET", 200, b"other bytes"), ("PUT", 507)):
            self.answer_for_records(*fault)
            self.assertIn(b"/records-", self.cairn("backup", self.target, code=1).stderr)
            for key in self.minio.keys(self.bucket):
                self.assertIn("/records-", key)
                self.minio.call("DELETE", f"/{self.bucket}/{key}")

    def test_the_error_pages_of_a_proxy_cost_no_backup(self):
        api = self.cluster()
        for _ in range(3):
            fill(api, "a", 1)
            self.cairn("backup", self.target, "--full")
        before = self.minio.keys(self.bucket)
        for method, number, status in (("GET", 2, 200), ("DELETE", 1, 404)):
            self.front.fault = lambda request, _, wanted=(method, f"backup-{number:010}"), status=status: (
                (request.command, request.path.rpartition("/")[2]) == wanted and (status, {}, b"Back soon"))
            self.cairn("backup", "prune", self.target, "--keep", 2, code=1)
            self.assertEqual(self.minio.keys(self.bucket), before)

    def test_a_schedule_repeats_a_failed_prune(self):
        self.cluster()
        self.cairn("backup", self.target)
        self.front.fault = lambda request, _: (request.command == "DELETE" and "/backup-" in request.path
                                               and (403, {}, b""))
        self.node.stop()
        self.node.args += ["--backup-target", self.target, "--backup-interval-ms", "4s", "--backup-keep", "1"]
        self.node.start()
        wait_until(lambda: self.node.output().count("cannot prune") > self.node.output().count("wrote backup"), 120,
                   self.node.output)

    def test_a_bucket_that_does_not_remove_is_reported(self):
        api = self.cluster()
        api.append("gone", "SECRET")
        api.call("DELETE", path("gone"), status=204)
        for flags in ([], ["--full"]):
            self.cairn("backup", self.target, *flags)
        self.answer_for_records("DELETE", 204)
        self.assertIn(b"records-", self.cairn("backup", "prune", self.target, "--keep", 1, code=1).stderr)

    def test_a_lock_keeps_other_backups_out_until_it_is_old(self):
        fill(self.cluster(), "a", 1)
        slow = self.spawn("backup", self.target, "--rate", "1000")
        lock = wait_until(lambda: self.minio.keys(self.bucket), 60, "the lock")[0].split("/")[-1].encode()
        slow.kill()
        slow.wait()
        self.assertIn(lock, self.cairn("backup", self.target, code=1).stderr)

        def aged(_, forward):
            status, fields, body = forward()
            return status, fields, re.sub(lock + rb"</Key><LastModified>\d+", lock + b"</Key><LastModified>2001", body)
        self.front.fault = aged
        self.cairn("backup", self.target)

    def test_an_interrupted_backup_removes_its_lock(self):
        fill(self.cluster(), "a", 1)
        slow = self.spawn("backup", self.target, "--rate", "1000")
        wait_until(lambda: self.minio.keys(self.bucket), 60, "the lock")
        slow.terminate()
        self.assertNotEqual(slow.wait(60), 0)
        wait_until(lambda: not self.minio.keys(self.bucket), 60, "the lock is gone")


if __name__ == "__main__":
    main()
