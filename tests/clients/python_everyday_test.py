"""The Python client's aids for tests, its smaller calls, and its connections."""

from python_support import LIMIT_S, Background, NodeCase, Relay, environment, values, within_limit

import asyncio
import os
import subprocess
import sys
from datetime import datetime
from http.server import BaseHTTPRequestHandler, HTTPServer
from unittest import mock

import cairn
from cairn._access import Access
from harness.case import Case, bin_dir, main, wait_until

APPLICATION_TESTS = """
import asyncio, os
import cairn, pytest

client, other, explicit = cairn.Client(retry_for=0), cairn.AsyncClient(), cairn.Client(os.environ["CAIRN_SERVER"])
producer, late, readers = client.producer(linger_ms=600_000), [], []
client.append("app", "on import")

@pytest.fixture
def filled():
    client.append("app", 1)
    yield
    client.delete_stream("app")

@pytest.mark.parametrize("run", range(2))
def test_with_the_node(run, filled, cairn_client, monkeypatch):
    late.append(cairn.Client(retry_for=0))  # as in a module that the first test imports
    late[0].append("app", 2)
    asyncio.run(other.append("app", 3))
    monkeypatch.undo()
    client.append("app", 4)
    explicit.append("app", "explicit")
    assert [one.value for one in cairn_client.read("app")] == [1, 2, 3, 4]
    producer.send("app", "not flushed")
    readers.append(client.read("app"))

def test_afterwards():
    producer.send("app", "afterwards")
    producer.flush()
    pytest.raises(cairn.Error, next, readers[0])
"""

WIDER_FIXTURES = """
import os, cairn, pytest

client = cairn.Client(retry_for=0)

def fill():
    client.append("wide", "setup")
    cairn.Client(os.environ["CAIRN_SERVER"]).append("wide", "by the variable")
    yield
    client.append("wide", "teardown")

@pytest.fixture(scope="session", autouse=True)
def for_all():
    yield from fill()

@pytest.fixture(scope="module")
def for_some():
    yield from fill()

def setup_module():
    client.append("wide", "setup_module")

def test_before():
    client.append("wide", "before")

def test_with_the_node(for_some, cairn_client, monkeypatch):
    monkeypatch.setattr("cairn._access.DEFAULT_SERVERS", os.environ["REAL"])
    monkeypatch.delenv("CAIRN_SERVER")
    cairn.Client().append("wide", 1)
    assert [one.value for one in cairn_client.read("wide")] == [1]

def test_afterwards():
    cairn.Client().append("wide", "afterwards")
"""


class CountingRelay(Relay):
    connections = 0

    def _serve(self, client):
        self.connections += 1
        super()._serve(client)


class ReplacedNode(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response_only(200)
        for name, value in (("Node", "old"), ("Cluster", "0" * 32), ("Retired", "replaced")):
            self.send_header(f"Cairn-{name}", value)
        self.end_headers()


class Settings(Case):
    def access(self, **variables):
        with mock.patch.dict(os.environ, variables):
            return Access(None, None, None, None, None, None)

    def test_variables_may_have_quotes(self):
        access = self.access(CAIRN_SERVER='"a:1,b:2"\r', CAIRN_TOKEN="'ab'", CAIRN_CA='""')
        self.assertEqual((access.urls, access.token), (["https://a:1", "https://b:2"], "ab"))

    def test_a_token_file_may_have_any_encoding_of_unicode(self):
        file = self.dir / "token"
        for encoding in ("utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"):
            for text in ("ab", "\ufeffab\r\n", '"ab" \r\n'):
                file.write_bytes(text.encode(encoding))
                self.assertEqual(self.access(CAIRN_SERVER="http://a", CAIRN_TOKEN_FILE=str(file)).token, "ab", encoding)

    def test_a_directory_in_place_of_a_file_names_the_variable(self):
        for name in ("CAIRN_TOKEN_FILE", "CAIRN_CA", "CAIRN_CERT", "CAIRN_KEY"):
            self.assertRaisesRegex(IsADirectoryError, name, self.access, **{name: str(self.dir)})


class Testing(Case):
    def test_a_dev_node_takes_flags_and_ignores_the_variables(self):
        self.enterContext(mock.patch.dict(os.environ, CAIRND=str(bin_dir() / "cairnd"), CAIRN_CA="missing"))
        with cairn.DevNode("--auto-create", "false") as node:
            self.assertRaises(cairn.NotFound, node.client.append, "s", 1)

            async def append():
                async with node.async_client() as client:
                    return await client.append("default", 1)

            self.assertEqual(asyncio.run(append()).offset, 0)
        node.close()
        self.assertRaisesRegex(cairn.Error, "--no-such-flag", cairn.DevNode, "--no-such-flag")
        self.assertRaisesRegex(cairn.Error, "cannot find.*CAIRND", cairn.DevNode, cairnd=self.dir / "missing")

    def test_appends_compare_by_what_they_store(self):
        append = cairn.Append("s", {"a": 1, "b": (2,)}, cairn.Message(b"x", "k"), expected_offset=0)
        self.assertEqual(append, cairn.Append("s", {"b": [2], "a": 1}, cairn.Message(b"x", "k"), expected_offset=0))
        self.assertEqual(append.values, [{"a": 1, "b": [2]}, b"x"])
        self.assertEqual(eval(repr(append), vars(cairn)), append)
        others = [cairn.Append("s", 1), cairn.Append("t", 1), cairn.Append("s", 2), cairn.Append("s", 1, 1),
                  cairn.Append("s", cairn.Message(1, "k")), cairn.Append("s", 1, expected_offset=0)]
        self.assertEqual(len({*others, cairn.Append("s", 1)}), len(others))

    def test_the_key_for_outside_effects_ignores_the_attempt_and_the_stream_id(self):
        time = datetime.fromisoformat("2026-01-01T01:00:00.001+01:00")
        keys = {cairn.effect_key(cairn.Job("a/b", 7, time, stream_id=n, attempt=n)) for n in (1, 2)}
        self.assertEqual(keys, {"a/b:7:1767225600001"})

    def test_a_job_needs_no_fields(self):
        job = cairn.Job(value=1)
        self.assertEqual((job.value, job.attempt, job.headers, job.tombstone), (1, 1, {}, False))
        self.assertRaisesRegex(TypeError, "value=", cairn.Job, {"total": 1})


class ClientsMadeOnImport(NodeCase):
    """`self.node` stands for the real cluster."""

    def run_pytest(self, tests, program="cairnd", code=0):
        (self.dir / "test_app.py").write_text(tests)
        variables = environment(self.node.url, CAIRND=str(bin_dir().resolve() / program), REAL=self.node.url,
                                PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
        done = subprocess.run([sys.executable, "-m", "pytest", "-p", "cairn._pytest"], cwd=self.dir, env=variables,
                              capture_output=True, text=True, timeout=LIMIT_S)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def test_fixtures_of_a_wider_scope_stay_away_too_even_without_the_program(self):
        self.run_pytest(WIDER_FIXTURES)
        self.assertIn("must not use the real cluster", self.run_pytest(WIDER_FIXTURES, "missing", code=1))
        self.assertEqual(values(self.client.read("wide")), ["before", "afterwards"])

    def test_they_use_the_node_of_pytest(self):
        self.run_pytest(APPLICATION_TESTS)
        self.assertEqual(values(self.client.read("app")), ["on import", "explicit", "explicit", "afterwards"])

    def test_they_use_the_dev_node_that_the_variable_names(self):
        self.enterContext(mock.patch.dict(os.environ, CAIRN_SERVER=self.node.url))
        app = self.enterContext(cairn.Client(retry_for=0))
        with cairn.DevNode(cairnd=bin_dir() / "cairnd") as node:
            with self.assertLogs("cairn") as logs:
                app.append(self.name, "real")
            self.assertIn("CAIRN_SERVER", logs.output[0])
            os.environ["CAIRN_SERVER"] = node.url
            app.append(self.name, "test")
            self.assertEqual(values(node.client.read(self.name)), ["test"])
        self.assertRaises(cairn.Unavailable, app.append, self.name, "stopped")
        self.assertEqual(values(self.client.read(self.name)), ["real"])


class Calls(NodeCase):
    def test_one_record_text_and_defaults(self):
        client, name = self.client, self.name
        client.set_defaults(name, retention_records=7)
        receipt = client.append_text(name, '{"é', expected_offset=0)
        self.assertEqual(client.get(name, 0), next(client.read(name)))
        self.assertEqual((client.get(name, 0, stale=True).value, receipt.count), ('{"é', 1))
        self.assertRaises(cairn.OffsetNotWritten, client.get, name, 1)
        self.assertEqual(client.stream(name, stale=True).settings.retention_records, 7)

    def test_a_producer_tells_offsets_and_lingers_until_a_batch_is_full_or_flushed(self):
        with self.client.producer(batch_records=3, linger_ms=3_600_000) as producer:
            producer.send(self.name, 0)
            producer.send(self.name + "/other", 0)
            self.assertEqual(within_limit(producer.append, self.name, 1), 1)
            producer.send(self.name, 2)
            within_limit(producer.flush)
        self.assertEqual(values(self.client.read(self.name)), [0, 1, 2])

    def test_a_result_inside_a_generator_or_a_future_does_not_pass_for_success(self):
        def generate():
            yield cairn.Append(self.name + "/out", 1)
            return cairn.Retry("not yet")

        async def handle(job):
            future = asyncio.Future()
            future.set_result(cairn.Retry())
            return future if job.value else generate()

        async def work():
            async with cairn.AsyncClient(self.node.url) as client:
                await client.work(self.name, handle, until_idle=True)
        self.client.append_batch(self.name, [0, 1])
        self.client.create_subscription(self.name, stream=self.name, order="none", max_attempts=1)
        within_limit(asyncio.run, work())
        self.assertCountEqual([row.last_error for row in self.client.pending(self.name, "parked")],
                              ["not yet", "TypeError: the handler returned a Future: await it"])

    def test_a_retired_node_does_not_choose_the_cluster(self):
        server = self.enterContext(HTTPServer(("127.0.0.1", 0), ReplacedNode))
        Background(server.serve_forever, 0.02)
        self.addCleanup(server.shutdown)
        with cairn.Client([f"127.0.0.1:{server.server_port}", self.node.url], retry_for=0) as client:
            self.assertEqual(client.append(self.name, 1).offset, 0)

    def test_a_function_is_asked_for_each_token(self):
        tokens = ["two words", "", ""]
        with cairn.Client(self.node.url, token=tokens.pop) as client:
            client.append(self.name, 1)
            for why in ("without spaces", "IndexError"):
                self.assertRaisesRegex(cairn.Unauthenticated, why, client.append, self.name, 1)

    def test_appends_beside_many_followers_share_a_connection(self):
        relay = CountingRelay(self, self.node)
        client = self.enterContext(cairn.Client(relay.url))
        client.create_stream(self.name)
        followers = [Background(values, client.follow(self.name, limit=1)) for _ in range(80)]
        wait_until(lambda: relay.connections >= 80, LIMIT_S, "the followers")
        before = relay.connections
        for _ in range(200):
            client.append(self.name + "/other", 1)
        self.assertLess(relay.connections - before, 170)  # each follower may still open two
        client.append(self.name, "end")
        self.assertEqual([one.result() for one in followers], [["end"]] * 80)

    def test_last_counts_the_records_of_the_prefix(self):
        client, prefix = self.client, self.name + "/"
        for n in range(5):
            client.append(f"{prefix}{n % 2}", n)
            client.append_batch("noise", range(9))
        self.assertEqual(values(client.read_log(prefix, last=3)), [2, 3, 4])
        self.assertEqual(values(client.read_log(prefix, last=2, cursor=self.name)), [3, 4])
        client.append(prefix + "0", 5)
        self.assertEqual(values(client.follow_log(prefix, last=2, cursor=self.name, limit=1)), [5])
        self.assertRaises(ValueError, client.read_log, prefix, 0, last=1)

    def test_a_number_that_looks_like_an_offset_gets_a_warning(self):
        self.client.append_batch(self.name, [1, 2])
        with self.assertLogs("cairn") as logs:
            self.client.create_subscription(self.name, stream=self.name, start=1)
        self.assertIn("not an offset", logs.output[0])

    def test_a_field_that_no_record_has_gets_one_warning(self):
        client, name = self.client, self.name
        client.append(name, {"tags": ["paid"], "log.level": "a timeout"})
        for _ in range(4):  # several pages
            client.append_batch(name, [{"pad": "x" * 500_000}] * 10)
        for read in (client.read, client.read_log):
            with self.assertNoLogs("cairn"):
                for where, count in (("value.tags[]=paid", 1), ("value.log.level*=time", 1), ("value.tags[]=no", 0)):
                    self.assertEqual(len(values(read(name, where=where))), count)
            with self.assertLogs("cairn") as logs:
                self.assertEqual(values(read(name, where="value.typo=1")), [])
            self.assertEqual(["value.typo" in line for line in logs.output], [True])


main()
