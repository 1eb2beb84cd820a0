"""Schedules and receives delayed records with librdkafka, as clients.go describes. Arguments: BOOTSTRAP TOPIC."""

import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

BOOTSTRAP, TOPIC = sys.argv[1:3]
DELAY_MS = 1500


def now() -> int:
    return int(time.time() * 1000)


def report(error: object, _record: object) -> None:
    if error:
        print("refused", error)


def send(producer: Producer, header: str, value: str, due: int) -> None:
    producer.produce(TOPIC + ".later", str(due), headers={header: value}, on_delivery=report)
    producer.flush()


def main() -> None:
    producer = Producer({"bootstrap.servers": BOOTSTRAP})
    send(producer, "x-delay", "soon", 0)
    send(producer, "x-delay", str(DELAY_MS), now() + DELAY_MS)
    due = now() + DELAY_MS
    send(producer, "x-deliver-at", str(due), due)

    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": TOPIC, "isolation.level": "read_committed"})
    consumer.assign([TopicPartition(TOPIC, 0, OFFSET_BEGINNING)])
    received = 0
    while received < 2:
        record = consumer.poll(1)
        if record and not record.error() and (value := record.value()):
            print("late", now() - int(value))
            received += 1
    consumer.close()


main()
