"""copier.py BOOTSTRAP NAME: an exactly-once program.

For each line of its input, it writes that number to the topic NAME, and commits it as the offset of the group NAME in
the same transaction. Then it prints the number. The line "refresh" gets new metadata, as happens every five minutes.
"""

import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition


def repeat(call, *arguments):
    while True:
        try:
            return call(*arguments)
        except KafkaException as failure:
            if not failure.args[0].retriable():
                raise


def run(bootstrap, name):
    settings = {"bootstrap.servers": bootstrap, "log_level": 0}
    group = Consumer({**settings, "group.id": name}).consumer_group_metadata()
    # A busy machine must not end a transaction. Requests would inherit its timeout.
    producer = Producer({**settings, "transactional.id": name, "transaction.timeout.ms": 900_000,
                         "socket.timeout.ms": 20_000})
    repeat(producer.init_transactions)

    def commits(number):
        producer.begin_transaction()
        try:
            producer.produce(name, b"%d" % number)
            producer.flush()
            repeat(producer.send_offsets_to_transaction, [TopicPartition(name, 0, number)], group)
            repeat(producer.commit_transaction)
        except KafkaException as failure:
            if not failure.args[0].txn_requires_abort():
                raise
            repeat(producer.abort_transaction)
            return False
        return True

    for line in sys.stdin:
        if line == "refresh\n":
            producer.list_topics(name)
            continue
        while not commits(int(line)):
            pass
        print(int(line), flush=True)


if __name__ == "__main__":
    run(*sys.argv[1:])
