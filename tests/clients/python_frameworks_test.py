"""The Python client with Django under gunicorn, with gevent, and with pydantic."""

from python_support import LIMIT_S, Background, NodeCase, environment, values

import importlib.util
import socket
import subprocess
import sys
from datetime import date
from decimal import Decimal

from harness.case import main
from harness.http import Http

SITE = """
import os, cairn
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import JsonResponse
from django.urls import path

settings.configure(ROOT_URLCONF=__name__, SECRET_KEY="test", ALLOWED_HOSTS=["127.0.0.1"], DEBUG=True,
                   DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
NAME = os.environ["NAME"]
client = cairn.Client()
client.create_stream(NAME)

def order(request, number):
    client.append(NAME, number)
    list(client.follow(NAME, limit=int(request.GET["together"])))
    client.producer().send(NAME + "/sent", number)
    with connection.cursor() as cursor:
        cursor.execute("select %s", [number])
        return JsonResponse({"number": cursor.fetchone()[0]})

urlpatterns = [path("<int:number>", order)]
application = get_wsgi_application()
"""


class Frameworks(NodeCase):
    def setUp(self):
        super().setUp()
        if not all(map(importlib.util.find_spec, ("django", "gevent", "gunicorn", "pydantic"))):
            self.skipTest("Django, gevent, gunicorn or pydantic is missing: scripts/test --long installs them")

    def serve_eight_requests(self, *options, together):
        """Each request waits until `together` of them have appended."""
        (self.dir / "shop.py").write_text(SITE)
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        command = [sys.executable, "-m", "gunicorn", "--bind", f"fd://{listener.fileno()}", "--timeout", "0", *options]
        variables = environment("localhost:%d" % self.node.http_address[1], NAME=self.name, HOME=str(self.dir))

        def get(target):
            with Http(listener.getsockname(), LIMIT_S) as http:
                return http.get(target)
        with subprocess.Popen([*command, "shop"], cwd=self.dir, env=variables, pass_fds=[listener.fileno()],
                              stderr=subprocess.PIPE, text=True) as server:
            try:
                requests = [Background(get, f"/{n}?together={together}") for n in range(8)]
                answers = [request.result() for request in requests]
            finally:
                server.terminate()
                log = server.communicate(timeout=LIMIT_S)[1]
        self.assertNotIn("Traceback", log)
        self.assertEqual([answer.json()["number"] for answer in answers], list(range(8)))
        for stream in (self.name, self.name + "/sent"):
            self.assertCountEqual(values(self.client.read(stream)), range(8))

    def test_django_with_sync_workers(self):
        self.serve_eight_requests("--workers", "2", "--preload", together=1)

    def test_django_with_gevent(self):
        self.serve_eight_requests("--worker-class", "gevent", together=8)

    def test_django_with_gevent_and_a_client_from_before_the_patch(self):
        self.serve_eight_requests("--worker-class", "gevent", "--preload", together=8)

    def test_a_worker_and_a_fork_under_gevent(self):
        self.client.append_batch(self.name, range(4))
        self.client.create_subscription(self.name, stream=self.name, order="none", max_attempts=1)
        done = self.run_program("""
            from gevent import monkey
            monkey.patch_all()
            import asyncio, os, signal, sys, threading, cairn
            client = cairn.Client()
            all_four = threading.Barrier(4, lambda: os.kill(os.getpid(), signal.SIGTERM))
            def handle(job):
                all_four.wait()
                assert asyncio._get_running_loop() is None
                client.append(NAME + "/out", job.value)
            client.work(NAME, handle)
            client.producer().send(NAME + "/out", "parent")
            if (child := os.fork()) == 0:
                client.producer().send(NAME + "/out", "child")
                sys.exit()
            assert os.waitpid(child, 0)[1] == 0""")
        self.assertNotIn("Traceback", done.stderr)
        self.assertCountEqual(values(self.client.read(self.name + "/out")), [0, 1, 2, 3, "parent", "child"])

    def test_models_are_stored_as_objects(self):
        import pydantic

        class Order(pydantic.BaseModel):
            day: date
            prices: list[Decimal]
        order = Order(day=date(2026, 1, 2), prices=[Decimal("1.10")])
        self.client.append_batch(self.name, [order, {"in": [order]}])
        plain = {"day": "2026-01-02", "prices": ["1.10"]}
        self.assertEqual(values(self.client.read(self.name)), [plain, {"in": [plain]}])
        self.assertRaisesRegex(TypeError, "use append", self.client.append_batch, self.name, order)


if __name__ == "__main__":
    main()
