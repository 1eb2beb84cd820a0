"""The load of librdkafka, as load.go describes it. Arguments: BOOTSTRAP TOPIC PARTITIONS RATE BYTES."""

import functools
import itertools
import sys
import threading
import time

from confluent_kafka import Consumer, Producer

BOOTSTRAP, TOPIC = sys.argv[1:3]
PARTITIONS, RATE, BYTES = map(int, sys.argv[3:6])


def say(line: str) -> None:
    sys.stdout.write(line + "\n")  # print writes the end of a line separately, and threads would mix them
    sys.stdout.flush()


def delivered(number: int, due: float, error: object, _record: object) -> None:
    if error:
        say(f"refused {number}: {error}")
    else:
        say(f"acked {number} {int((time.monotonic() - due) * 1e6)}")


def produce(stopping: threading.Event) -> None:
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "enable.idempotence": True})
    start = time.monotonic()
    for n in itertools.takewhile(lambda _: not stopping.is_set(), itertools.count()):
        due = start + n / RATE
        producer.poll(0)
        while (left := due - time.monotonic()) > 0:
            producer.poll(max(left, 0.001))  # it would spin with less than a millisecond

        report = functools.partial(delivered, n, due)
        producer.produce(TOPIC, b"x" * BYTES, str(n), partition=n % PARTITIONS, on_delivery=report)
    producer.flush()
    say("flushed")


def consume() -> None:
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": TOPIC, "auto.offset.reset": "earliest"})
    consumer.subscribe([TOPIC])
    while True:
        for record in consumer.consume(500, 0.2):
            if not record.error() and (key := record.key()):
                say(f"read {key.decode()}")


def await_end_of_input(stopping: threading.Event) -> None:
    sys.stdin.read()
    stopping.set()


def main() -> None:
    stopping = threading.Event()
    threading.Thread(target=await_end_of_input, args=(stopping,), daemon=True).start()
    threading.Thread(target=produce, args=(stopping,), daemon=True).start()
    consume()


main()
