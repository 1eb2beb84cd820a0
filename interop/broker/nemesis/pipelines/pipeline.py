"""The pipeline of librdkafka, as pipeline.go describes it. Arguments: BOOTSTRAP SOURCE SINK PARTITIONS."""

import itertools
import sys
import threading

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

BOOTSTRAP, SOURCE, SINK = sys.argv[1:4]
PARTITIONS = int(sys.argv[4])
COMMON = {"bootstrap.servers": BOOTSTRAP, "socket.timeout.ms": 5000}
TIMEOUT = 60  # seconds for each call of the transactional producer
STUCK = 30  # seconds without a poll after which a copier is replaced


def say(line):
    sys.stdout.write(line + "\n")  # print writes the end of a line separately, and threads would mix them
    sys.stdout.flush()


def delivered(error, record):
    if error:
        say(f"refused {record.value().decode()}: {error}")
    else:
        # librdkafka may not know the offset of a record that it had to send twice.
        offset = -1 if record.offset() is None else record.offset()
        say(f"acked {record.partition()} {offset} {record.value().decode()}")


def produce(stopping):
    producer = Producer({**COMMON, "enable.idempotence": True, "message.timeout.ms": 600_000, "request.timeout.ms": 5000})
    for n in itertools.count():
        producer.produce(SOURCE, str(n), partition=n % PARTITIONS, on_delivery=delivered)
        producer.poll(0)
        if stopping.wait(0.01):
            break
    producer.flush()
    say("flushed")


def write(producer, consumer, records):
    producer.begin_transaction()
    ends = {}
    for record in records:
        producer.produce(SINK, record.value(), partition=record.partition())
        ends[record.partition()] = TopicPartition(SOURCE, record.partition(), record.offset() + 1)
    producer.send_offsets_to_transaction(list(ends.values()), consumer.consumer_group_metadata(), TIMEOUT)


def copy(polled):
    producer = Producer({**COMMON, "transactional.id": SINK, "transaction.timeout.ms": 30_000})
    producer.init_transactions(TIMEOUT)
    consumer = Consumer(
        {
            **COMMON,
            "group.id": SINK,
            "isolation.level": "read_committed",
            "enable.auto.commit": False,
            "auto.offset.reset": "earliest",
            "session.timeout.ms": 10_000,
            "max.poll.interval.ms": STUCK * 1000,
        }
    )
    try:
        assignments = []
        consumer.subscribe([SOURCE], on_assign=lambda _, partitions: assignments.append(partitions))
        transactions = 0
        while True:
            polled.set()
            assignments.clear()
            records = [r for r in consumer.consume(500, 0.2) if not r.error()]
            if assignments and transactions:
                return  # one call may return records from before and after a rebalance, and some of them twice
            if not records:
                continue
            transactions += 1
            if transactions % 5 == 0:
                write(producer, consumer, records)
                producer.flush(TIMEOUT)
                producer.abort_transaction(TIMEOUT)
                say("aborted")
            write(producer, consumer, records)
            producer.commit_transaction(TIMEOUT)
            say("committed")
    finally:
        consumer.close()


def copy_until_replaced(polled, replaced):
    while not replaced.is_set():
        try:
            copy(polled)
        except KafkaException as error:
            print("the copier starts again:", error, file=sys.stderr)


def main():
    stopping = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), stopping.set()), daemon=True).start()
    threading.Thread(target=produce, args=(stopping,), daemon=True).start()
    # send_offsets_to_transaction can hang, whatever its timeout, after the group's coordinator has left the metadata
    # (https://github.com/confluentinc/librdkafka/issues/5511). The next copier fences the one that hangs.
    while True:
        polled, replaced = threading.Event(), threading.Event()
        threading.Thread(target=copy_until_replaced, args=(polled, replaced), daemon=True).start()
        while polled.wait(STUCK):
            polled.clear()
        replaced.set()
        print("the copier is stuck, and is replaced", file=sys.stderr)


main()
