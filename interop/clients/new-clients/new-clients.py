"""The cells of ./suite for one Python client: one line `ok NAME` or `FAIL NAME: why` each."""
import asyncio
import json
import logging
import os
import sys
import time
import uuid

BOOTSTRAP = os.environ["BOOTSTRAP"]
RF = int(os.environ.get("RF", "1"))
NODES = int(os.environ.get("NODES", "1"))  # broker N of several is in rack-N
SEEN = 1 if RF == 1 else "all"  # the acks with which a record can be read as soon as it is acknowledged
N = 50
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
VALUES = {b"v%d" % i for i in range(N)}

# Batches of ids for a topic with a window. They lose their first, middle and last records, and several in a row lose all.
BATCHES = ["abc", "ad", "eaf", "ga", "a", "cb", "ab", "h", "ia", "h"]
ONCE = "abcdefghi"
WINDOW = {"klamm.dedup.window.ms": "600000"}


class Skipped(Exception):
    """The broker lacks a feature that only Klamm has."""


def name(kind):
    return f"new-{kind}-{uuid.uuid4().hex[:10]}"


class Complaints(logging.Handler):
    """Collects what a client logs as a warning or worse: users read it as a fault of the broker."""

    def __init__(self):
        super().__init__(logging.WARNING)
        self.lines = []

    def emit(self, record):
        self.lines.append(record.getMessage())


def cell(client, what, check, *args):
    start = time.time()
    try:
        check(*args)
        print(f"ok {client}/{what} {time.time() - start:.1f}s")
    except Skipped:
        print(f"skip {client}/{what}")
    except Exception as e:
        print(f"FAIL {client}/{what}: {type(e).__name__} {str(e)[:200]}".replace("\n", " "))


def complaint(c):
    assert not c.lines, f"{len(c.lines)} lines, first: {c.lines[0]}"


def appears(listed, topic):
    """Asks again for a while: a broker of Apache Kafka may hear of a new topic a little later than the controller."""
    end = time.time() + 10
    while topic not in listed():
        assert time.time() < end, "the new topic is missing"


def check_nodes(ids, controller):
    assert sorted(ids) == list(range(1, NODES + 1)) and controller in ids, f"nodes {ids}, controller {controller}"


def confluent():
    import confluent_kafka
    from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
    from confluent_kafka.admin import AdminClient, NewTopic

    client = "confluent-kafka-" + confluent_kafka.__version__
    complaints = Complaints()
    log = logging.getLogger(client)
    log.addHandler(complaints)
    log.propagate = False
    common = {"bootstrap.servers": BOOTSTRAP, "broker.address.family": "v4", "logger": log}
    admin = AdminClient(common)

    def create(topic, partitions=2):
        for f in admin.create_topics([NewTopic(topic, partitions, RF)]).values():
            f.result(10)

    def produce(topic, codec="none"):
        errors = []
        p = Producer({**common, "compression.type": codec, "linger.ms": 5})
        for v in VALUES:
            p.produce(topic, v, on_delivery=lambda e, m: e and errors.append(e))
        assert p.flush(60) == 0 and not errors, f"not delivered: {errors[:1]}"

    def consume(subscription, **more):
        c = Consumer({**common, "group.id": name("group"), "auto.offset.reset": "earliest", "enable.auto.commit": False, **more})
        c.subscribe([subscription])
        got, end = set(), time.time() + 20
        while len(got) < N and time.time() < end:
            m = c.poll(0.5)
            if m is None:
                continue
            if m.error():
                raise RuntimeError(m.error().str())
            got.add(m.value())
        assert got == VALUES, f"consumed {len(got)} of {N}"
        c.commit(asynchronous=False)
        at = sum(max(0, t.offset) for t in c.committed(c.assignment(), 10))
        assert at == N, f"committed {at}"
        c.close()

    def list_topics():
        topic = name("list")
        create(topic)
        appears(lambda: admin.list_topics(timeout=60).topics, topic)

    def roundtrip(codec):
        topic = name(codec)
        create(topic)
        produce(topic, codec)
        consume(topic)

    def pattern():
        topic = name("pattern")
        create(topic)
        produce(topic)
        consume("^" + topic[:-1] + ".*")

    def consumer_protocol():
        """The broker assigns the partitions (KIP-848). Afterwards the group is described and deleted."""
        from confluent_kafka import ConsumerGroupState, ConsumerGroupType
        topic = name("848")
        create(topic)
        produce(topic)
        for subscription in (topic, "^" + topic[:-1] + ".*"):
            group = name("group")
            consume(subscription, **{"group.id": group, "group.protocol": "consumer"})
            found = admin.describe_consumer_groups([group])[group].result(10)
            assert found.state == ConsumerGroupState.EMPTY and found.type == ConsumerGroupType.CONSUMER, f"{found.type} group in state {found.state}"
            admin.delete_consumer_groups([group])[group].result(10)

    def transactions():
        """Many transactions in a row, of which every third is aborted. Each also commits what it has read. Then another process
        takes over the transactional id, and the first one is fenced."""
        source, topic, group, identity = name("source"), name("txn"), name("group"), name("id")
        create(source, 1)
        create(topic)
        produce(source)
        reader = Consumer({**common, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False, "fetch.wait.max.ms": 50})
        reader.subscribe([source])
        quiet = logging.getLogger(client + "-fenced")  # clients report that they were fenced, or have to wait for that
        quiet.addHandler(logging.NullHandler())
        quiet.propagate = False
        first = Producer({**common, "transactional.id": identity, "logger": quiet})
        first.init_transactions(20)
        done, turn, end = set(), 0, time.time() + 60
        while len(done) < N and time.time() < end:
            batch = [m for m in reader.consume(3, 0.2) if not m.error()]
            if not batch:
                continue
            turn += 1
            first.begin_transaction()
            for m in batch:
                first.produce(topic, b"%s in turn %d" % (m.value(), turn))
            first.send_offsets_to_transaction(reader.position(reader.assignment()), reader.consumer_group_metadata(), 10)
            if turn % 3 == 0:
                first.abort_transaction(10)
                for t in reader.committed(reader.assignment(), 10):
                    reader.seek(TopicPartition(t.topic, t.partition, max(0, t.offset)))
                continue
            first.commit_transaction(10)
            done.update(m.value() for m in batch)
        reader.close()
        assert done == VALUES, f"{len(done)} of {N} records after {turn} transactions"
        first.begin_transaction()
        first.produce(topic, b"late")
        first.flush(60)
        second = Producer({**common, "transactional.id": identity, "logger": quiet})
        second.init_transactions(20)
        try:
            first.commit_transaction(10)
            raise AssertionError("the first producer was not fenced")
        except KafkaException as e:
            assert e.args[0].code() in (KafkaError._FENCED, KafkaError.PRODUCER_FENCED, KafkaError.INVALID_PRODUCER_EPOCH), str(e)
        second.begin_transaction()
        second.produce(topic, b"last")
        second.commit_transaction(10)
        c = Consumer({**common, "group.id": name("group"), "auto.offset.reset": "earliest", "isolation.level": "read_committed"})
        c.subscribe([topic])
        got, end = [], time.time() + 20
        while b"last" not in got and time.time() < end or len(got) <= N and time.time() < end:
            m = c.poll(0.5)
            if m is not None and not m.error():
                got.append(m.value().split(b" in ")[0])
        c.close()
        assert sorted(got) == sorted([*VALUES, b"last"]), f"read {len(got)} records, {len(set(got))} of them different"

    def sees_own_record():
        topic = name("end")
        create(topic, 1)
        p = Producer({**common, "acks": SEEN, "linger.ms": 0})
        c = Consumer({**common, "group.id": "unused"})
        for i in range(20):
            p.produce(topic, b"x")
            assert p.flush(60) == 0
            high = c.get_watermark_offsets(TopicPartition(topic, 0), timeout=60)[1]
            assert high == i + 1, f"the end is {high} after {i + 1} acknowledged records"
        c.close()

    def duplicates():
        """An idempotent producer keeps its sequence numbers through dropped records, and a consumer reaches the end."""
        topic = name("once")
        try:
            admin.create_topics([NewTopic(topic, 1, RF, config=WINDOW)])[topic].result(10)
        except KafkaException as e:
            if "Unknown topic config name" in e.args[0].str():
                raise Skipped from e
            raise

        errors = []
        p = Producer({**common, "enable.idempotence": True, "compression.type": "lz4", "linger.ms": 1000})
        p.list_topics(topic, timeout=60)
        for batch in BATCHES:
            for letter in batch:
                p.produce(topic, letter, partition=0, headers={"x-message-id": letter}, on_delivery=lambda e, m: e and errors.append(e))
            assert p.flush(60) == 0 and not errors, f"not delivered: {errors[:1]}"

        c = Consumer({**common, "group.id": "unused", "enable.partition.eof": True, "fetch.wait.max.ms": 10})
        c.assign([TopicPartition(topic, 0, 0)])
        got = ""
        while (m := c.poll(20)) is not None and not m.error():
            got += m.value().decode()
        c.close()
        assert got == ONCE, f"consumed {got}"
        assert m is not None and m.error().code() == KafkaError._PARTITION_EOF, "the consumer does not reach the end"

    def describe_cluster():
        m = admin.list_topics(timeout=60)
        check_nodes(list(m.brokers), m.controller_id)

    def nearest():
        topic = name("near")
        create(topic, 1)
        produce(topic)
        leader = admin.list_topics(topic, timeout=60).topics[topic].partitions[0].leader
        near, source = leader % NODES + 1, []
        stats = lambda text: source.append(json.loads(text)["topics"][topic]["partitions"]["0"]["broker"])
        c = Consumer({**common, "group.id": "unused", "client.rack": f"rack-{near}", "statistics.interval.ms": 200, "stats_cb": stats})
        c.assign([TopicPartition(topic, 0, 0)])
        got, end = set(), time.time() + 20
        while (len(got) < N or near not in source) and time.time() < end:
            m = c.poll(0.2)
            if m is not None and not m.error():
                got.add(m.value())
        assert got == VALUES and near in source, f"consumed {len(got)} of {N}, from {source[-1:]} instead of {near}"
        c.close()

    cell(client, "list-topics", list_topics)
    for codec in CODECS:
        cell(client, codec, roundtrip, codec)
    cell(client, "pattern", pattern)
    if confluent_kafka.libversion()[1] >= 0x020C0000:
        cell(client, "consumer-protocol", consumer_protocol)
    cell(client, "transactions", transactions)
    cell(client, "duplicates", duplicates)
    cell(client, "own-record", sees_own_record)
    cell(client, "describe-cluster", describe_cluster)
    if NODES > 1:
        cell(client, "nearest-replica", nearest)
    cell(client, "no-complaints", lambda: complaint(complaints))


def kafka_python():
    import kafka
    from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
    from kafka.admin import NewTopic

    client = "kafka-python-" + kafka.__version__
    servers = BOOTSTRAP.split(",")
    admin = KafkaAdminClient(bootstrap_servers=servers)

    def create(topic, partitions=2):
        admin.create_topics([NewTopic(name=topic, num_partitions=partitions, replication_factor=RF)])

    def produce(topic, codec="none"):
        p = KafkaProducer(bootstrap_servers=servers, compression_type=None if codec == "none" else codec)
        for f in [p.send(topic, v) for v in VALUES]:
            f.get(60)
        p.close()

    def consume(**subscription):
        c = KafkaConsumer(bootstrap_servers=servers, group_id=name("group"), auto_offset_reset="earliest", enable_auto_commit=False, consumer_timeout_ms=60000)
        c.subscribe(**subscription)
        got = set()
        for m in c:
            got.add(m.value)
            if len(got) == N:
                break
        assert got == VALUES, f"consumed {len(got)} of {N}"
        c.commit()
        at = sum(c.committed(t) or 0 for t in c.assignment())
        assert at == N, f"committed {at}"
        c.close()

    def list_topics():
        topic = name("list")
        create(topic)
        appears(admin.list_topics, topic)

    def roundtrip(codec):
        topic = name(codec)
        create(topic)
        produce(topic, codec)
        consume(topics=[topic])

    def pattern():
        topic = name("pattern")
        create(topic)
        produce(topic)
        consume(pattern="^" + topic[:-1] + ".*")

    def sees_own_record():
        topic = name("end")
        create(topic, 1)
        p = KafkaProducer(bootstrap_servers=servers, acks=SEEN)
        c = KafkaConsumer(bootstrap_servers=servers)
        t = TopicPartition(topic, 0)
        for i in range(20):
            p.send(topic, b"x").get(60)
            end = c.end_offsets([t])[t]
            assert end == i + 1, f"the end is {end} after {i + 1} acknowledged records"
        c.close()
        p.close()

    def describe_cluster():
        d = admin.describe_cluster()
        check_nodes([b.get("node_id", b.get("broker_id")) for b in d["brokers"]], d["controller_id"])

    def nearest():
        topic = name("near")
        create(topic, 1)
        produce(topic)
        t = TopicPartition(topic, 0)
        leader = admin.describe_topics([topic])[0]["partitions"][0]
        near = leader.get("leader", leader.get("leader_id")) % NODES + 1
        c = KafkaConsumer(bootstrap_servers=servers, client_rack=f"rack-{near}", auto_offset_reset="earliest")
        c.assign([t])
        got, source, end = set(), None, time.time() + 20
        while (len(got) < N or source != near) and time.time() < end:
            for records in c.poll(200).values():
                got.update(m.value for m in records)
            source = c._subscription.assignment[t].preferred_read_replica()
        assert got == VALUES and source == near, f"consumed {len(got)} of {N}, from {source} instead of {near}"
        c.close()

    cell(client, "list-topics", list_topics)
    for codec in CODECS:
        cell(client, codec, roundtrip, codec)
    cell(client, "pattern", pattern)
    cell(client, "own-record", sees_own_record)
    cell(client, "describe-cluster", describe_cluster)
    if NODES > 1:
        cell(client, "nearest-replica", nearest)


def aio():
    import aiokafka
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
    from aiokafka.admin import AIOKafkaAdminClient, NewTopic

    client = "aiokafka-" + aiokafka.__version__

    async def create(topic, partitions=2):
        admin = AIOKafkaAdminClient(bootstrap_servers=BOOTSTRAP)
        await admin.start()
        try:
            await admin.create_topics([NewTopic(name=topic, num_partitions=partitions, replication_factor=RF)])
            async with asyncio.timeout(60):
                while topic not in await admin.list_topics():
                    pass
        finally:
            await admin.close()

    async def produce(topic, codec="none"):
        async with AIOKafkaProducer(bootstrap_servers=BOOTSTRAP, compression_type=None if codec == "none" else codec) as p:
            for f in [await p.send(topic, v) for v in VALUES]:
                await f

    async def consume(**subscription):
        async with AIOKafkaConsumer(bootstrap_servers=BOOTSTRAP, group_id=name("group"), auto_offset_reset="earliest", enable_auto_commit=False, metadata_max_age_ms=1000) as c:
            c.subscribe(**subscription)
            got = set()
            async with asyncio.timeout(60):
                while len(got) < N:
                    got.add((await c.getone()).value)
            await c.commit()
            at = 0
            for t in c.assignment():
                at += await c.committed(t) or 0
            assert at == N, f"committed {at}"

    async def list_topics():
        await create(name("list"))

    async def roundtrip(codec):
        topic = name(codec)
        await create(topic)
        await produce(topic, codec)
        await consume(topics=[topic])

    async def pattern():
        topic = name("pattern")
        await create(topic)
        await produce(topic)
        await consume(pattern="^" + topic[:-1] + ".*")

    async def sees_own_record():
        topic = name("end")
        await create(topic, 1)
        t = TopicPartition(topic, 0)
        async with AIOKafkaProducer(bootstrap_servers=BOOTSTRAP, acks=SEEN) as p, AIOKafkaConsumer(bootstrap_servers=BOOTSTRAP) as c:
            for i in range(20):
                await p.send_and_wait(topic, b"x")
                end = (await c.end_offsets([t]))[t]
                assert end == i + 1, f"the end is {end} after {i + 1} acknowledged records"

    def run(check, *args):
        asyncio.run(check(*args))

    cell(client, "list-topics", run, list_topics)
    for codec in CODECS:
        cell(client, codec, run, roundtrip, codec)
    cell(client, "pattern", run, pattern)
    cell(client, "own-record", run, sees_own_record)


{"confluent": confluent, "kafka-python": kafka_python, "aiokafka": aio}[sys.argv[1]]()
