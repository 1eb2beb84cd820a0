import os

from confluent_kafka import Consumer, Producer

brokers = os.environ.get("KLAMM_BROKERS", "localhost:9092")


def check(error: object, _record: object) -> None:
    if error:
        raise SystemExit(f"the record was not written: {error}")


producer = Producer({"bootstrap.servers": brokers, "delivery.timeout.ms": 60_000})
producer.produce("greetings", key="python", value="hello from Python", on_delivery=check)
producer.flush()

consumer = Consumer({"bootstrap.servers": brokers, "group.id": "python", "auto.offset.reset": "earliest"})
consumer.subscribe(["greetings"])
for record in consumer.consume(num_messages=1, timeout=60):
    if record.error():
        raise SystemExit(str(record.error()))
    print(record.value().decode())
consumer.close()  # commits the group's position
