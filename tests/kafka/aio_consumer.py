"""aio_consumer.py BOOTSTRAP TOPIC GROUP: prints each value that aiokafka reads as a member of the group."""

import asyncio
import sys

from aiokafka import AIOKafkaConsumer


async def consume(bootstrap, topic, group):
    async with AIOKafkaConsumer(topic, bootstrap_servers=bootstrap, group_id=group, heartbeat_interval_ms=200,
                                auto_commit_interval_ms=200, auto_offset_reset="earliest") as consumer:
        async for record in consumer:
            print(record.value.decode(), flush=True)


asyncio.run(consume(*sys.argv[1:]))
