"""Produces and consumes keyed records with librdkafka, as growth.go describes. Arguments: BOOTSTRAP TOPIC."""

import sys
import threading

from confluent_kafka import Consumer, Producer

BOOTSTRAP, TOPIC = sys.argv[1:3]
COMMON = {"bootstrap.servers": BOOTSTRAP, "topic.metadata.refresh.interval.ms": 3000, "metadata.max.age.ms": 60000}


def consume() -> None:
    consumer = Consumer({**COMMON, "group.id": "librdkafka", "auto.commit.interval.ms": 500})
    consumer.subscribe([TOPIC])
    while True:
        record = consumer.poll(1)
        if record and not record.error() and (value := record.value()):
            print(record.partition(), value.decode(), flush=True)


def report(error: object, _record: object) -> None:
    if error:
        print("failed", error, flush=True)


def main() -> None:
    threading.Thread(target=consume).start()

    producer = Producer({**COMMON, "linger.ms": 500})
    for line in sys.stdin:
        producer.produce(TOPIC, line.strip(), line.split()[1], on_delivery=report)
        producer.poll(0)
    producer.flush()


main()
