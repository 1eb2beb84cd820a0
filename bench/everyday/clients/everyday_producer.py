"""librdkafka's producer with its defaults, and idempotence.

The type programs in bench/everyday describes its input and output.
"""

import sys
from os import environ
from pathlib import Path

from confluent_kafka import KafkaError, Message, Producer


def settings() -> dict[str, object]:
    """Returns the producer's configuration."""
    chosen: dict[str, object] = {
        "bootstrap.servers": environ["BROKER"],
        "compression.type": environ["CODEC"],
        "message.max.bytes": environ["LARGEST_REQUEST"],
        "enable.idempotence": True,
        "security.protocol": environ["SECURITY"],
        "delivery.report.only.error": True,
        "on_delivery": fail,
        "log_level": 3,
    }

    if environ["SECURITY"] != "PLAINTEXT":
        chosen["ssl.ca.location"] = environ["TRUSTED"]
        chosen["ssl.certificate.location"] = environ["IDENTITY"]
        chosen["ssl.key.location"] = environ["IDENTITY"]

    if environ["SECURITY"] == "SASL_SSL":
        chosen["sasl.mechanism"] = "SCRAM-SHA-512"
        chosen["sasl.username"] = environ["LOGIN"]
        chosen["sasl.password"] = environ["LOGIN"]

    return chosen


def fail(error: KafkaError, _: Message) -> None:
    """Ends the program, because a record was not delivered."""
    sys.exit(str(error))


def main() -> None:
    """Sends as many records as each line of the input says."""
    topic = environ["TOPIC"]
    keys = int(environ["KEYS"])
    values = Path(environ["VALUES"]).read_bytes().splitlines()
    headers = [(f"header-{i}", f"value-{i}") for i in range(int(environ["HEADERS"]))]

    producer = Producer(settings())
    sent = 0
    for line in sys.stdin:
        for n in range(sent, sent + int(line)):
            key = f"key-{n % keys}" if keys else None
            producer.produce(topic, values[n % len(values)], key, headers=headers)

        sent += int(line)
        producer.flush()
        print("done", flush=True)


if __name__ == "__main__":
    main()
