"""The Python application of libraries.py, which passes the library and the server as JSON in the only argument.

Each line of input names a load and its seconds. The answer is a line with records per second.
"""

import asyncio
import http.client
import importlib
import itertools
import json
import os
import ssl
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

PLAN = json.loads(sys.argv[1])
TLS = ssl.create_default_context(cafile=PLAN["ca"]) if PLAN["token"] else None
VALUE = "x" * 98  # 100 bytes as JSON
PAYLOAD = json.dumps(VALUE).encode()
TASKS, THREADS, CONCURRENCY = 64, 16, 8
NATS_WINDOW = 1000  # records that a producer has in flight
NUMBERS, PID = itertools.count(), os.getpid()
BACKLOG = f"backlog-{PID}"


def unique() -> str:
    return f"u{PID}-{next(NUMBERS)}"


class Round:
    """Counts records. It lasts for at least one, however slow the machine is."""

    def __init__(self, seconds: float) -> None:
        self.seconds, self.records, self.begun = seconds, 0, time.monotonic()

    def goes_on(self) -> bool:
        return self.records == 0 or time.monotonic() < self.begun + self.seconds

    def rate(self) -> float:
        return self.records / (time.monotonic() - self.begun)


async def in_tasks(count: int, seconds: float, append: Callable[[str], Any]) -> float:
    async def repeat(stream: str) -> None:
        while run.goes_on():
            await append(stream)
            run.records += 1
    run = Round(seconds)
    await asyncio.gather(*(repeat(f"s{n}") for n in range(count)))
    return run.rate()


def in_threads(count: int, seconds: float, append: Callable[[str], object]) -> float:
    def repeat(stream: str) -> int:
        own = Round(seconds)
        while own.goes_on():
            append(stream)
            own.records += 1
        return own.records
    run = Round(seconds)
    with ThreadPoolExecutor(count) as pool:
        run.records = sum(pool.map(repeat, (f"s{n}" for n in range(count))))
    return run.rate()


class CairnLoads:
    async def connect(self) -> None:
        cairn = importlib.import_module("cairn")
        settings = {"ca": PLAN["ca"], "token": PLAN["token"]} if TLS else {}
        self.client = cairn.AsyncClient(PLAN["address"], **settings)
        self.blocking_client = cairn.Client(PLAN["address"], **settings)

    async def single(self, seconds: float) -> float:
        return await self.tasks(seconds, 1)

    async def tasks(self, seconds: float, count: int = TASKS) -> float:
        return await in_tasks(count, seconds, lambda name: self.client.append(name, VALUE, idempotency_key=unique()))

    async def blocking(self, seconds: float) -> float:
        return await self.threads(seconds, 1)

    async def threads(self, seconds: float, count: int = THREADS) -> float:
        return in_threads(count, seconds, lambda name: self.blocking_client.append(name, VALUE))

    async def decide(self, seconds: float) -> float:
        # On streams that grow, the faster library would have more to load.
        return await in_tasks(TASKS, seconds,
                              lambda _: self.client.decide(unique(), lambda _: [VALUE], idempotency_key=unique()))

    async def fill(self, _seconds: float) -> float:
        return await self.producer(0, BACKLOG, PLAN["backlog"])

    async def producer(self, seconds: float, stream: str = "produced", at_least: int = 0) -> float:
        run = Round(seconds)
        async with self.client.producer() as producer:
            while run.goes_on() or run.records < at_least:
                await producer.send(stream, VALUE)
                run.records += 1
        return run.rate()

    async def replay(self, _seconds: float) -> float:
        run = Round(0)
        async for record in self.client.read(BACKLOG):
            run.records += record.value == VALUE
        assert run.records == PLAN["backlog"]
        return run.rate()

    async def worker(self, seconds: float) -> float:
        async def handle(_job: object) -> None:
            run.records += 1
            if not run.goes_on() or run.records >= PLAN["backlog"] - 2 * CONCURRENCY:  # no pull finds it empty
                stop.set()
        name, stop = unique(), asyncio.Event()
        await self.client.create_subscription(name, stream=BACKLOG, order="none")
        run = Round(seconds)
        await self.client.work(name, handle, concurrency=CONCURRENCY, stop=stop)
        rate = run.rate()
        await self.client.delete_subscription(name)
        return rate


class NatsLoads:
    """Where Cairn has a stream, NATS has a subject of its one stream `load`."""

    async def connect(self) -> None:
        connection = await importlib.import_module("nats").connect(PLAN["address"], tls=TLS, token=PLAN["token"])
        self.js = connection.jetstream(timeout=30, publish_async_max_pending=NATS_WINDOW)

    async def single(self, seconds: float) -> float:
        return await self.tasks(seconds, 1)

    async def tasks(self, seconds: float, count: int = TASKS) -> float:
        return await in_tasks(count, seconds,
                              lambda name: self.js.publish(f"load.{name}", PAYLOAD, headers={"Nats-Msg-Id": unique()}))

    async def fill(self, _seconds: float) -> float:
        return await self.producer(0, BACKLOG, PLAN["backlog"])

    async def producer(self, seconds: float, subject: str = "produced", at_least: int = 0) -> float:
        run, receipts = Round(seconds), []
        while run.goes_on() or run.records < at_least:
            receipts.append(await self.js.publish_async(f"load.{subject}", PAYLOAD))
            run.records += 1
        for receipt in receipts:
            await receipt
        return run.rate()

    async def replay(self, _seconds: float) -> float:
        reader = await self.js.subscribe(f"load.{BACKLOG}", stream="load", ordered_consumer=True)
        run = Round(0)
        async for message in reader.messages:
            run.records += message.data == PAYLOAD
            if run.records == PLAN["backlog"]:
                break
        rate = run.rate()
        await reader.unsubscribe()
        return rate

    async def worker(self, seconds: float) -> float:
        name = unique()
        consumer = await self.js.pull_subscribe(f"load.{BACKLOG}", name, stream="load")
        run = Round(seconds)
        while run.goes_on() and run.records < PLAN["backlog"] - 2 * CONCURRENCY:
            jobs = await consumer.fetch(CONCURRENCY, timeout=30)
            await asyncio.gather(*(job.ack_sync(timeout=30) for job in jobs))
            run.records += len(jobs)
        rate = run.rate()
        await self.js.delete_consumer("load", name)
        return rate


class BareLoads:
    """The least that a blocking append to Cairn can cost in Python: no retries, and no library."""

    async def connect(self) -> None:
        self.http = (http.client.HTTPSConnection(PLAN["address"], context=TLS) if TLS
                     else http.client.HTTPConnection(PLAN["address"]))

    async def blocking(self, seconds: float) -> float:
        def append(name: str) -> object:
            self.http.request("POST", f"/v1/streams/{name}/records", PAYLOAD, {**headers, "Idempotency-Key": unique()})
            answer = self.http.getresponse()
            assert answer.status == 201, answer.read()
            return json.loads(answer.read())
        headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {PLAN['token']}"} if TLS else {})
        return in_threads(1, seconds, append)


async def main() -> None:
    sys.path.insert(0, PLAN["path"])
    loads: Any = {"NATS": NatsLoads, "http.client": BareLoads}.get(PLAN["library"], CairnLoads)()
    await loads.connect()
    while line := await asyncio.to_thread(sys.stdin.readline):
        load, seconds = line.split()
        print(await getattr(loads, load)(float(seconds)), flush=True)


asyncio.run(main())
