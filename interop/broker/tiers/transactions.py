"""The client librdkafka, as library.go describes it. Arguments: BOOTSTRAP TOPIC PARTITIONS RECORDS."""

import itertools
import sys
import threading
import zlib
from collections.abc import Callable

from confluent_kafka import (
    Consumer,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)

BOOTSTRAP, TOPIC = sys.argv[1:3]
PARTITIONS, RECORDS = map(int, sys.argv[3:5])

numbers = itertools.count()
stopping = threading.Event()


def say(line: str) -> None:
    sys.stdout.write(line + "\n")  # print writes the end of a line separately, and threads would mix them
    sys.stdout.flush()


def insist(step: Callable[[], object]) -> None:
    """Repeats a step until its outcome is known."""
    while True:
        try:
            step()
        except KafkaException as error:
            if not error.args[0].retriable():
                raise
        else:
            return


def transact(producer: Producer, number: int) -> bool:
    producer.begin_transaction()
    try:
        for i in range(RECORDS):
            key = f"{number}:{i}"
            producer.produce(TOPIC, f"{key} " * 1000, key, partition=i % PARTITIONS)
        producer.flush()
        if number % 3 != 2:
            insist(producer.commit_transaction)
            return True
    except KafkaException as error:
        print(f"transaction {number}: {error}", file=sys.stderr)
    insist(producer.abort_transaction)
    return False


def write() -> None:
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": TOPIC, "reconnect.backoff.max.ms": 500})
    insist(producer.init_transactions)
    while not stopping.wait(0.02):
        number = next(numbers)
        say(f"{'committed' if transact(producer, number) else 'aborted'} {number}")


def follow() -> None:
    consumer = Consumer(
        {
            "bootstrap.servers": BOOTSTRAP,
            "group.id": TOPIC,
            "auto.commit.interval.ms": 200,
            "auto.offset.reset": "earliest",
            "reconnect.backoff.max.ms": 500,
        }
    )
    consumer.subscribe([TOPIC])
    while not stopping.is_set():
        consumer.consume(500, 0.2)
    consumer.close()


def add_up(topic: str) -> None:
    consumer = Consumer(
        {
            "bootstrap.servers": BOOTSTRAP,
            "group.id": "unused",
            "enable.auto.commit": False,
            "enable.partition.eof": True,
            "auto.offset.reset": "error",
            "check.crcs": True,
            "reconnect.backoff.max.ms": 500,
        }
    )
    consumer.assign([TopicPartition(topic, i, 0) for i in range(PARTITIONS)])
    counts = [0] * PARTITIONS
    sums = [0] * PARTITIONS
    reading = set(range(PARTITIONS))

    while reading:
        for record in consumer.consume(500, 0.2):
            partition = record.partition() or 0
            error = record.error()
            if error and error.code() == KafkaError._PARTITION_EOF:
                reading.discard(partition)
            elif error:
                raise KafkaException(error)
            else:
                text = b"%d %s %s" % (record.offset() or 0, record.key(), record.value())
                sums[partition] = zlib.crc32(text, sums[partition])
                counts[partition] += 1

    consumer.close()
    say(f"sum {topic} " + " ".join(f"{count}:{crc}" for count, crc in zip(counts, sums, strict=True)))


def main() -> None:
    threading.excepthook = lambda failure: say(f"failed {failure.exc_value!r}")
    running: list[threading.Thread] = []
    for line in sys.stdin:
        words = line.split()
        if words[0] in ("start", "write"):
            stopping.clear()
            works = (write, follow) if words[0] == "start" else (write,)
            running = [threading.Thread(target=work, daemon=True) for work in works]
            for thread in running:
                thread.start()
        elif words[0] == "stop":
            stopping.set()
            for thread in running:
                thread.join()
            say("stopped")
        else:
            threading.Thread(target=add_up, args=(words[1],), daemon=True).start()


main()
