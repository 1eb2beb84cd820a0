"""Uses the REST proxy through the package bridge, which the suite generates.  generated.py URL TOPIC

The topic must be empty and have two partitions.
"""

import sys
import time
from typing import Any

from bridge import Client, models
from bridge.api.consumers import (
    assign,
    commit,
    create_consumer,
    delete_consumer,
    poll,
    subscribe,
    unsubscribe,
)
from bridge.api.default import healthy, info, ready
from bridge.api.seek import seek, seek_to_beginning, seek_to_end
from bridge.api.topics import (
    get_offsets,
    get_partition,
    get_topic,
    list_partitions,
    list_topics,
    send,
    send_to_partition,
)

url, topic = sys.argv[1:]
client = Client(base_url=url, raise_on_unexpected_status=True, httpx_args={"trust_env": False})
instance = {"groupid": topic, "name": "reader", "client": client}


def check(name: str, got: object, want: object) -> None:
    print(f"ok generated/{name}" if got == want else f"FAIL generated/{name}: got {got!r}, want {want!r}", flush=True)


def no_content(operation: Any, **arguments: object) -> None:
    response = operation.sync_detailed(**instance, **arguments)
    if response.status_code != 204:
        sys.exit(f"{operation.__name__}: {response.content!r}")


def receive(count: int) -> list[Any]:
    records: list[Any] = []
    deadline = time.monotonic() + 60
    while len(records) < count and time.monotonic() < deadline:
        records += poll.sync(**instance, timeout=1000)
    return sorted(records, key=lambda record: (record.partition, record.offset))


def values(count: int) -> list[str]:
    return [record.value for record in receive(count)]


def offset(number: int) -> Any:
    return models.OffsetCommitSeekList(offsets=[models.OffsetCommitSeek(topic=topic, partition=0, offset=number)])


def describe() -> None:
    check("probes", [probe.sync_detailed(client=client).status_code for probe in (healthy, ready, info)], [200, 200, 200])
    check("list-topics", topic in list_topics.sync(client=client), True)
    check("topic", len(get_topic.sync(topic, client=client).partitions), 2)
    check("partitions", [p.partition for p in list_partitions.sync(topic, client=client)], [0, 1])
    check("partition", any(replica.leader for replica in get_partition.sync(topic, 1, client=client).replicas), True)
    check("missing-topic", get_topic.sync_detailed(topic + "-missing", client=client).status_code, 404)


def produce() -> None:
    headers = [models.KafkaHeader(key="h", value="dg==")]
    records = [models.ProducerRecord(key="aw==", value=value, partition=0, headers=headers) for value in ("YQ==", "Yg==")]
    sent = send.sync(topic, client=client, body=models.ProducerRecordList(records=records))
    check("send", [(o.partition, o.offset) for o in sent.offsets], [(0, 0), (0, 1)])

    last = models.ProducerRecordToPartitionList(records=[models.ProducerRecordToPartition(value="Yw==")])
    check("send-to-partition", send_to_partition.sync(topic, 1, client=client, body=last).offsets[0].partition, 1)
    check("offsets", get_offsets.sync(topic, 0, client=client).end_offset, 2)


def consume() -> None:
    settings = models.Consumer(name="reader", format_="binary", auto_offset_reset="earliest", enable_auto_commit=False)
    check("create", create_consumer.sync(topic, client=client, body=settings).instance_id, "reader")
    check("create-twice", create_consumer.sync_detailed(topic, client=client, body=settings).status_code, 409)

    no_content(subscribe, body=models.Topics(topics=[topic]))
    records = receive(3)
    check("poll", [(r.key, r.value) for r in records], [("aw==", "YQ=="), ("aw==", "Yg=="), (None, "Yw==")])
    check("headers", [(h.key, h.value) for h in records[0].headers], [("h", "dg==")])

    first = models.Partitions(partitions=[models.Partition(topic=topic, partition=0)])
    no_content(commit, body=offset(1))
    no_content(unsubscribe)
    no_content(assign, body=first)
    check("commit", values(1), ["Yg=="])

    no_content(seek_to_beginning, body=first)
    check("seek-to-beginning", values(2), ["YQ==", "Yg=="])
    no_content(seek, body=offset(1))
    check("seek", values(1), ["Yg=="])
    no_content(seek_to_beginning, body=first)
    no_content(seek_to_end, body=first)
    check("seek-to-end", poll.sync(**instance, timeout=100), [])

    no_content(delete_consumer)
    check("delete", poll.sync_detailed(**instance).status_code, 404)


describe()
produce()
consume()
