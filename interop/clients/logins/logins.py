"""The logins of ./suite for one Python client: one line `ok NAME` or `FAIL NAME: why` each."""
import os
import sys
import uuid

PLAIN, TLS = os.environ["BOOTSTRAP"], os.environ["TLS"]
TOKEN = open("token").read()
MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"]


def confluent(mechanism, tls, password):
    from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

    refused = []
    common = {"bootstrap.servers": TLS if tls else PLAIN, "security.protocol": "SASL_SSL" if tls else "SASL_PLAINTEXT", "ssl.ca.location": "ca.pem", "sasl.mechanism": mechanism, "log_level": 0,
              "error_cb": lambda e: refused.append(e) if e.code() == KafkaError._AUTHENTICATION else None}
    if mechanism == "OAUTHBEARER":
        common["oauth_cb"] = lambda _: (TOKEN if password == "secret" else TOKEN[:-4] + "AAAA", 4102444800)
    else:
        common.update({"sasl.username": "alice", "sasl.password": password})
    topic, p = f"login-{uuid.uuid4().hex[:10]}", Producer(common)
    p.produce(topic, b"x")
    for _ in range(100):
        if p.flush(0.2) == 0 or refused:
            break
    if refused:
        p.purge()
        return False
    c = Consumer({**common, "group.id": topic, "auto.offset.reset": "earliest"})
    c.assign([TopicPartition(topic, n, 0) for n in range(1)])
    m = c.poll(20)
    assert m is not None and m.value() == b"x", m
    c.close()
    return True


def kafka_python(mechanism, tls, password):
    from kafka import KafkaConsumer, KafkaProducer, TopicPartition
    from kafka.errors import KafkaError

    common = {"bootstrap_servers": TLS if tls else PLAIN, "security_protocol": "SASL_SSL" if tls else "SASL_PLAINTEXT", "sasl_mechanism": mechanism}
    if tls:
        common["ssl_cafile"] = "ca.pem"
    if mechanism == "OAUTHBEARER":
        from kafka.net.sasl.oauth import AbstractTokenProvider

        class Provider(AbstractTokenProvider):
            def token(self):
                return TOKEN if password == "secret" else TOKEN[:-4] + "AAAA"

        common["sasl_oauth_token_provider"] = Provider()
    else:
        common.update(sasl_plain_username="alice", sasl_plain_password=password)
    topic = f"login-{uuid.uuid4().hex[:10]}"
    # This client repeats a refused login until its timeout.
    timeout = 60000 if password == "secret" else 3000
    try:
        p = KafkaProducer(**common, bootstrap_timeout_ms=timeout, max_block_ms=timeout)
        p.send(topic, b"x").get(60)
    except KafkaError:
        if password == "secret":
            raise
        return False
    c = KafkaConsumer(**common, auto_offset_reset="earliest", consumer_timeout_ms=60000)
    c.assign([TopicPartition(topic, 0)])
    assert next(c).value == b"x"
    c.close()
    p.close()
    return True


def confluent_file():
    from confluent_kafka import Producer

    lines = open(os.environ["FILES"] + "/librdkafka.properties")
    p = Producer(dict(line.strip().split("=", 1) for line in lines if not line.startswith("#")))
    p.produce("files", b"x")
    assert p.flush(60) == 0, "the record was not written"


def kafka_python_file():
    import asyncio

    import aiokafka
    from kafka import KafkaProducer

    sys.path.insert(0, os.environ["FILES"])
    from kafka_python import config

    p = KafkaProducer(**config)
    p.send("files", b"x").get(60)
    p.close()

    async def send():
        async with aiokafka.AIOKafkaProducer(**config) as p:
            await p.send_and_wait("files", b"x")

    asyncio.run(send())


login = {"confluent": confluent, "kafka-python": kafka_python}[sys.argv[1]]
for tls in [False, True]:
    for mechanism in MECHANISMS if not tls else ["SCRAM-SHA-512"]:
        what = f"{sys.argv[1]}/{mechanism}{'-tls' if tls else ''}"
        try:
            assert login(mechanism, tls, "secret"), "the login was refused"
            assert tls or not login(mechanism, tls, "wrong"), "a wrong password was accepted"
            print("ok", what)
        except Exception as e:
            print(f"FAIL {what}: {type(e).__name__} {str(e)[:200]}".replace("\n", " "))
try:
    {"confluent": confluent_file, "kafka-python": kafka_python_file}[sys.argv[1]]()
    print(f"ok {sys.argv[1]}/file")
except Exception as e:
    print(f"FAIL {sys.argv[1]}/file: {type(e).__name__} {str(e)[:200]}".replace("\n", " "))
