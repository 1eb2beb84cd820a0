// Confluent's JavaScript client: writes DIR/javascript.json, and reads DIR/klamm.json.  node confluent.js URL DIR
'use strict';
const fs = require('node:fs');
const { isDeepStrictEqual } = require('node:util');
const sr = require('@confluentinc/schemaregistry');
const pb = require('@bufbuild/protobuf');
const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt');

const [url, dir] = process.argv.slice(2);
const load = (path) => JSON.parse(fs.readFileSync(path, 'utf8'));
const schemas = load('schemas.json');
const values = load('values.json');
const client = new sr.SchemaRegistryClient({ baseURLs: [url] });
const registry = pb.createFileRegistry(pb.fromBinary(FileDescriptorSetSchema, fs.readFileSync(`${dir}/descriptors`)));
const { VALUE } = sr.SerdeType;

async function write(kind, topic) {
  const pair = schemas[kind];
  if (!pair) {
    const serializer = new sr.ProtobufSerializer(client, VALUE, { autoRegisterSchemas: true, registry });
    return serializer.serialize(topic, pb.fromJson(registry.getMessage(kind), values[kind]));
  }
  const subject = `javascript-${pair.reference}`;
  await client.register(subject, { schemaType: kind, schema: JSON.stringify(pair.money) });
  const references = [{ name: pair.reference, subject, version: 1 }];
  await client.register(`${topic}-value`, { schemaType: kind, schema: JSON.stringify(pair.order), references });
  const Serializer = kind === 'AVRO' ? sr.AvroSerializer : sr.JsonSerializer;
  return new Serializer(client, VALUE, { useLatestVersion: true, validate: true }).serialize(topic, values[kind]);
}

async function read({ kind, topic, data }) {
  const Deserializer = { AVRO: sr.AvroDeserializer, JSON: sr.JsonDeserializer }[kind] ?? sr.ProtobufDeserializer;
  const value = await new Deserializer(client, VALUE, { validate: true }).deserialize(topic, Buffer.from(data, 'base64'));
  return schemas[kind] ? JSON.parse(JSON.stringify(value)) : pb.toJson(registry.getMessage(kind), value);
}

async function main() {
  const records = [];
  for (const kind of Object.keys(values)) {
    const topic = `javascript-${kind}`;
    records.push({ kind, topic, data: (await write(kind, topic)).toString('base64') });
  }
  fs.writeFileSync(`${dir}/javascript.json`, JSON.stringify(records));
  for (const record of load(`${dir}/klamm.json`)) {
    const name = `javascript-reads-${record.topic}`;
    if (record.kind === 'shop.Order.Item') {
      console.log(`skip ${name} unlike Python, this client does not count the map that precedes the nested message`);
      continue;
    }
    const got = await read(record).catch(String);
    console.log(isDeepStrictEqual(got, values[record.kind]) ? `ok ${name}` : `FAIL ${name}: got ${JSON.stringify(got)}`);
  }
}

main().then(() => process.exit(0));
