"""Confluent's Python client: writes DIR/python.json, reads DIR/klamm.json, and calls every admin method.  confluent.py URL DIR"""

import base64
import json
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from confluent_kafka import schema_registry as sr
from confluent_kafka.schema_registry import avro, json_schema, protobuf
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import (
    descriptor_pb2,
    descriptor_pool,
    json_format,
    message_factory,
)

client = sr.SchemaRegistryClient({"url": sys.argv[1]})
directory = Path(sys.argv[2])
schemas = json.loads(Path("schemas.json").read_bytes())
values = json.loads(Path("values.json").read_bytes())
pool = descriptor_pool.DescriptorPool()
for file in descriptor_pb2.FileDescriptorSet.FromString((directory / "descriptors").read_bytes()).file:
    pool.Add(file)


def expect(name: str, call: Callable[[], Any], want: Any) -> None:
    """Prints the verdict on a call. The result of a refused call is its HTTP status."""
    client.clear_caches()
    try:
        got, why = call(), ""
    except sr.SchemaRegistryError as e:
        got, why = e.http_status_code, str(e)
    print(f"ok python-{name}" if got == want else f"FAIL python-{name}: got {got!r}, want {want!r} {why}")


def message_class(kind: str) -> Any:
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(kind))


def write(kind: str, in_header: bool) -> dict[str, str]:
    topic = f"python-{kind}" + ("-header" if in_header else "")
    conf = {"schema.id.serializer": sr.header_schema_id_serializer} if in_header else {}
    headers: list[tuple[str, bytes]] = []
    context = SerializationContext(topic, MessageField.VALUE, headers)
    if pair := schemas.get(kind):
        money = client.register_schema_full_response("python-" + pair["reference"], sr.Schema(json.dumps(pair["money"]), kind))
        schema = sr.Schema(json.dumps(pair["order"]), kind, [sr.SchemaReference(pair["reference"], money.subject, 1)])
        serializer = avro.AvroSerializer if kind == "AVRO" else json_schema.JSONSerializer
        data = serializer(schema_str=schema, schema_registry_client=client, conf=conf)(values[kind], context)
    else:
        message = json_format.ParseDict(values[kind], message_class(kind)())
        data = protobuf.ProtobufSerializer(message_class(kind), client, conf)(message, context)
    record = {"kind": kind, "topic": topic, "data": base64.b64encode(data).decode()}
    if in_header:
        record["header"] = base64.b64encode(headers[0][1]).decode()
    return record


def read(record: dict[str, str]) -> Any:
    data, context = base64.b64decode(record["data"]), SerializationContext(record["topic"], MessageField.VALUE)
    if record["kind"] == "AVRO":
        return avro.AvroDeserializer(client)(data, context)
    if record["kind"] == "JSON":
        return json_schema.JSONDeserializer(None, schema_registry_client=client)(data, context)
    deserializer = protobuf.ProtobufDeserializer(message_class(record["kind"]), {}, client)
    return json_format.MessageToDict(deserializer(data, context))


def administer() -> None:
    c, s = client, "admin"
    first = sr.Schema('"int"', "AVRO", metadata=sr.Metadata(None, sr.MetadataProperties({"owner": "ada"}), None))
    second = sr.Schema('"long"', "AVRO")
    registered = c.register_schema_full_response(s, first)
    number = registered.schema_id
    expect("register_schema", lambda: c.register_schema(s, first), number)
    expect("get_schema", lambda: c.get_schema(number).schema_str, '"int"')
    expect("get_schema_by_guid", lambda: c.get_schema_by_guid(registered.guid).schema_str, '"int"')
    expect("get_schema_types", lambda: sorted(c.get_schema_types()), ["AVRO", "JSON", "PROTOBUF"])
    expect("get_subjects_by_schema_id", lambda: c.get_subjects_by_schema_id(number), [s])
    expect("get_schema_versions", lambda: [(v.subject, v.version) for v in c.get_schema_versions(number)], [(s, 1)])
    expect("lookup_schema", lambda: c.lookup_schema(s, first).version, 1)
    expect("get_subjects", lambda: c.get_subjects(subject_prefix="adm"), [s])
    expect("get_latest_with_metadata", lambda: c.get_latest_with_metadata(s, {"owner": "ada"}).version, 1)
    expect("test_compatibility", lambda: c.test_compatibility(s, second), True)
    expect("test_compatibility_all_versions", lambda: c.test_compatibility_all_versions(s, sr.Schema('"string"', "AVRO")), False)
    c.register_schema(s, second)
    expect("get_latest_version", lambda: c.get_latest_version(s).version, 2)
    expect("get_version", lambda: c.get_version(s, 1).schema_id, number)
    expect("get_versions", lambda: c.get_versions(s), [1, 2])
    expect("get_referenced_by", lambda: c.get_referenced_by("python-money.json", 1), [c.get_version("python-JSON-value").schema_id])
    expect("set_compatibility", lambda: c.set_compatibility(s, "full"), {"compatibility": "FULL"})
    expect("get_compatibility", lambda: c.get_compatibility(s), "FULL")
    none = sr.ConfigCompatibilityLevel.NONE
    expect("set_config", lambda: c.set_config(s, sr.ServerConfig(compatibility=none)), {"compatibility": "NONE"})
    expect("get_config", lambda: c.get_config(s).compatibility_level, none)
    expect("delete_config", lambda: c.delete_config(s).compatibility_level, none)
    expect("update_mode", lambda: c.update_mode(s, "READONLY"), "READONLY")
    expect("get_mode", lambda: c.get_mode(s), "READONLY")
    expect("delete_mode", lambda: c.delete_mode(s), "READONLY")
    expect("update_global_mode", lambda: c.update_global_mode("READWRITE"), "READWRITE")
    expect("get_global_mode", c.get_global_mode, "READWRITE")
    expect("get_contexts", c.get_contexts, ["."])
    expect("delete_version", lambda: c.delete_version(s, 2), 2)
    expect("delete_version-permanent", lambda: c.delete_version(s, 2, permanent=True), 2)
    expect("delete_subject", lambda: c.delete_subject(s), [1])
    expect("delete_subject-permanent", lambda: c.delete_subject(s, permanent=True), [1])
    expect("get_associations_by_resource_name", lambda: c.get_associations_by_resource_name("orders", "-"), 404)
    expect("delete_associations", lambda: c.delete_associations("orders"), 404)


(directory / "python.json").write_text(json.dumps([write(kind, in_header) for kind in values for in_header in (False, True)]))
for r in json.loads((directory / "klamm.json").read_bytes()):
    expect(f"reads-{r['topic']}", partial(read, r), values[r["kind"]])
administer()
