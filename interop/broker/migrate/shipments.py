"""The shop's Avro clients, with Confluent's serializers. SIGTERM stops them.

    shipments.py produce SETTINGS OUTPUT FIELDS   write numbered shipments, whose schema has this many optional fields
    shipments.py consume SETTINGS OUTPUT          read them in the group shipping

SETTINGS is a JSON file with the properties for "kafka" and for "registry". Both append a line "shipments PARTITION NUMBER:FIELDS"
to OUTPUT for each record that is acknowledged or read.
"""

import json
import signal
import sys
import time
from pathlib import Path
from typing import Any, TextIO

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

TOPIC = "shipments"
CONTEXT = SerializationContext(TOPIC, MessageField.VALUE)
NAMING = {"subject.name.strategy.type": "TOPIC"}

# The handler of SIGTERM adds to this. It must take no lock, not even an Event's: the code that it interrupts may hold that.
signals: list[int] = []


def produce(kafka: dict[str, Any], registry: Any, out: TextIO, number: int, fields: int) -> None:
    optional = [{"name": f"extra{i}", "type": "int", "default": 0} for i in range(fields)]
    schema = {"type": "record", "name": "Shipment", "fields": [{"name": "number", "type": "long"}, *optional]}
    serialize = AvroSerializer(registry, json.dumps(schema), conf=NAMING)

    def acknowledged(error: Any, message: Any) -> None:
        if error:
            sys.exit(f"could not write a shipment: {error}")
        print(TOPIC, message.partition(), f"{message.key().decode()}:{fields}", file=out, flush=True)

    producer = Producer({**kafka, "enable.idempotence": True, "compression.type": "zstd", "linger.ms": 100})
    while not signals:
        time.sleep(0.02)
        producer.produce(TOPIC, serialize({"number": number}, CONTEXT), str(number), on_delivery=acknowledged)
        producer.poll(0)
        number += 1
    producer.flush()


def consume(kafka: dict[str, Any], registry: Any, out: TextIO) -> None:
    deserialize = AvroDeserializer(registry, conf=NAMING)
    consumer = Consumer({**kafka, "group.id": "shipping", "auto.offset.reset": "earliest", "auto.commit.interval.ms": 500})
    consumer.subscribe([TOPIC])

    while not signals:
        for message in consumer.consume(1000, 0.2):
            if message.error():
                sys.exit(f"could not read a shipment: {message.error()}")
            shipment = deserialize(message.value(), CONTEXT)
            print(TOPIC, message.partition(), f"{shipment['number']}:{len(shipment) - 1}", file=out, flush=True)
    consumer.close()


def main() -> None:
    signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
    settings = json.loads(Path(sys.argv[2]).read_text())
    registry = SchemaRegistryClient(settings["registry"])

    output = Path(sys.argv[3])
    with output.open("a") as out:
        if sys.argv[1] == "produce":
            produce(settings["kafka"], registry, out, output.read_text().count("\n"), int(sys.argv[4]))
        else:
            consume(settings["kafka"], registry, out)


main()
