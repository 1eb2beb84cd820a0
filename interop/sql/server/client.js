// Uses a SQL server through the package ksqldb-client.  node client.js PORT
const assert = require("node:assert/strict");
const KsqldbClient = require("ksqldb-client");

const client = new KsqldbClient({ host: "http://127.0.0.1", port: Number(process.argv[2]) });

const checks = {
  async statements() {
    const created = await client.executeStatement(
      "CREATE STREAM js (id STRING KEY, n INT) WITH (kafka_topic='js', partitions=1, value_format='JSON');");
    assert.equal(created.data.rows[0].commandStatus.status, "SUCCESS");
    await client.executeStatement("CREATE TABLE js_sums AS SELECT id, SUM(n) AS total FROM js GROUP BY id;");
  },
  async lists() {
    assert.ok((await client.listStreams()).some((s) => s.name === "JS"));
    assert.ok((await client.listTables()).some((t) => t.name === "JS_SUMS"));
    assert.ok((await client.listTopics()).some((t) => t.name === "js"));
    assert.ok((await client.listQueries()).some((q) => q.sinks[0] === "JS_SUMS"));
    assert.deepEqual((await client.describeSource("js")).fields.map((f) => f.name), ["ID", "N"]);
  },
  async inserts() {
    for (let n = 0; n < 200; n++) {
      assert.equal((await client.insertInto("js", { id: "a", n })).error, undefined);
    }
  },
  async pull() {
    assert.deepEqual((await client.query("SELECT * FROM js LIMIT 2;")).data.rows, [{ ID: "a", N: 0 }, { ID: "a", N: 1 }]);
  },
  // The client parses each chunk by itself, so a burst of rows shows whether the server sends them one by one.
  async push() {
    const seen = [];
    let closed;
    const ended = await client.streamQuery("SELECT n FROM js EMIT CHANGES;", ({ metadata, rows = [] }) => {
      if (seen.push(...rows.map((row) => row.N)) === 200) {
        closed = client.terminatePushQuery(metadata.queryId);
      }
    }, { properties: { "auto.offset.reset": "earliest" } });
    assert.deepEqual([ended.status, (await closed).status, seen], [200, 200, [...Array(200).keys()]]);
  },
  async errors() {
    assert.equal((await client.query("SELECT nn FROM js;")).error.error_code, 40001);
    assert.equal((await client.insertInto("js", { n: "one" })).error.status, "error");
  },
};

async function main() {
  await client.connect();
  for (const [name, check] of Object.entries(checks)) {
    await check().then(() => console.log(`ok node-${name}`), (e) => console.log(`FAIL node-${name}: ${e.message.replaceAll("\n", " ")}`));
  }
  await client.disconnect();
}

main();
