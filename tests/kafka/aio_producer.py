"""aio_producer.py BOOTSTRAP TOPIC: sends each line with aiokafka's idempotent producer, and prints its result."""

import asyncio
import sys

from aiokafka import AIOKafkaProducer
from aiokafka.errors import BrokerResponseError


async def produce(bootstrap, topic):
    async with AIOKafkaProducer(bootstrap_servers=bootstrap, enable_idempotence=True) as producer:
        while line := await asyncio.to_thread(sys.stdin.buffer.readline):
            try:
                await producer.send_and_wait(topic, line.strip())
                print(0, flush=True)
            except BrokerResponseError as refused:
                print(refused.errno, flush=True)


asyncio.run(produce(*sys.argv[1:]))
