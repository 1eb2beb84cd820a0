//go:build unix

package main

import (
	"fmt"
	"slices"
	"strings"
)

// otherPlaceholder is a configured value of unavailable.value.placeholder.
const otherPlaceholder = "<not sent>"

func postgresScenarios() []scenario {
	return []scenario{
		{name: "types", prepare: createTypes(postgresTypes), event: logTypes},
		{name: "odd-types", prepare: createTypes(oddTypes), event: logTypes},
		oddValue("nan", "numeric(9, 2)", "NaN"),
		oddValue("month", "interval", "1 month"),
		oddValue("matrix", "int[]", "{{1},{2}}"),
		{name: "large-text", prepare: createLarge(largeText), event: changeAroundLargeValues},
		{name: "large-types", prepare: createLarge(largeTypes), event: changeAroundLargeValues},
		{name: "large-placeholder", prepare: createLargeWithPlaceholder, event: changeAroundLargeValues},
		{name: "new-partition", prepare: createPartitions, event: addPartition},
		{name: "detached-partition", prepare: createPartitions, event: detachPartition},
		{name: "root-only", prepare: includeRootOnly},
		{name: "root-new-partition", prepare: createPartitionsViaRoot, event: addPartitionViaRoot},
		{name: "root-detached-partition", prepare: createPartitionsViaRoot, event: detachPartitionViaRoot},
		{name: "root-attached-partition", prepare: createPartitionsViaRoot, event: attachPartitionViaRoot},
		{name: "publication-dropped", event: recreatePublication},
		{name: "publication-narrowed", isPlain: true, event: narrowPublication},
		{name: "replica-identity", event: changeReplicaIdentity},
		{name: "deferrable-key", prepare: createSeats, event: shiftSeats},
		{name: "rewritten-values", event: rewriteValues},
		{name: "schema-renamed", event: renameSchemaAndBack},
		{name: "unlogged", prepare: publishAll, event: stopLogging},
		{name: "generated-column", servers: []string{"postgres18"}, prepare: createGenerated},
		{name: "keyless-neighbor", prepare: createKeylessNeighbor, event: updateKeylessNeighbors, afterStop: updateKeylessNeighbors},
	}
}

func postgresTypes(r *round) []column {
	r.execBoth("CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE DOMAIN amount AS numeric(6,1); CREATE EXTENSION hstore")
	return typed(
		[]string{"boolean", "true", "false"},
		[]string{"smallint", "-32768", "32767"},
		[]string{"bigint", "-9223372036854775807", "9007199254740993"},
		[]string{"real", "0.1", "-3.4e38", "1e-30"},
		[]string{"float8", "0.1", "1.7976931348623157e308", "-1e-300"},
		[]string{"numeric(30,10)", "0", "-0.0000000001", "12345678901234567890.0123456789"},
		[]string{"numeric", "0", "-1.5", "1000", "123456789012345678901234567890.000000001"},
		[]string{"money", "1234.5", "-0.01"},
		[]string{"amount", "12345.6"},
		[]string{"char(4)", "'ab'", "'äöüß'"},
		[]string{"varchar(9)", "''", `E'a\\b\n\t'`},
		[]string{"bytea", `'\x'`, `'\x00ff5c27'`},
		[]string{"date", "'2025-01-13'", "'1969-12-31'", "'0001-01-01'", "'0044-03-15 BC'", "'12345-06-07'", "'infinity'"},
		[]string{"time", "'00:00'", "'23:59:59.999999'", "'24:00'"},
		[]string{"time(3)", "'01:02:03.004'"},
		[]string{"timetz", "'01:02:03.000004+00'"},
		[]string{"timestamp", "'2025-03-30 02:30:00.000001'", "'1969-12-31 23:59:59.999999'", "'0044-03-15 12:00 BC'", "'-infinity'"},
		[]string{"timestamp(3)", "'2025-01-13 01:02:03.004'", "'1900-01-01'", "'infinity'"},
		[]string{"timestamptz", "'2025-01-13 01:02:03.000004+05:30'", "'0044-03-15 12:00+00 BC'", "'12345-06-07+00'", "'infinity'"},
		[]string{"interval", "'01:02:03.000004'", "'-100:00:00'"},
		[]string{"uuid", "'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'"},
		[]string{"json", `'{"b": 1,  "a": [null]}'`, "'1'"},
		[]string{"jsonb", `'{"b": 1.10, "a": "é"}'`, `'"text"'`},
		[]string{"hstore", `'a=>1, "b \"c\""=>NULL'`, "''"},
		[]string{"mood", "'sad'", "'glad'"},
		[]string{"inet", "'192.0.2.1/24'", "'2001:db8::1'"},
		[]string{"macaddr", "'08:00:2b:01:02:03'"},
		[]string{"int4range", "'[1,5)'", "'empty'"},
		[]string{"bit(1)", "'1'", "'0'"},
		[]string{"bit(11)", "'00000000101'", "'10000000000'", "'00000000000'"},
		[]string{"point", "'(1.5,-2)'"},
		[]string{"int[]", "'{}'", "'{1,NULL,-3}'"},
		[]string{"text[]", `'{"a,b","",NULL,"NULL","q\"\\"}'`},
		[]string{"numeric(5,2)[]", "'{1.50,-0.01}'"},
		[]string{"date[]", "'{2025-01-13}'"},
		[]string{"bytea[]", `ARRAY['\x00ff'::bytea]`},
		[]string{"uuid[]", "'{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}'"},
	)
}

// oddTypes are those that Debezium leaves out.
func oddTypes(r *round) []column {
	r.execBoth("CREATE TYPE pair AS (a int, b text)")
	return typed(
		[]string{"pair", `'(1,"a b")'`, "'(,)'"},
		[]string{"pg_lsn", "'16/B374D848'"},
		[]string{"int4multirange", "'{[1,3),[5,9)}'"},
		[]string{"polygon", "'((0,0),(1,1),(2,0))'"},
		[]string{"tsquery", "'a & b'"},
	)
}

func largeText(r *round) []column {
	return []column{{name: "body", definition: "text", plain: true, values: []string{"'" + r.noise(9000) + "'", "'" + r.noise(9000) + "'"}}}
}

func largeTypes(r *round) []column {
	r.execBoth("CREATE EXTENSION hstore")
	list := func(element func() string) string {
		elements := make([]string, 1500)
		for i := range elements {
			elements[i] = element()
		}
		return "'{" + strings.Join(elements, ",") + "}'"
	}
	number := func() string { return fmt.Sprint(r.rng.Int32()) }

	return typed(
		[]string{"bytea", `'\x` + r.noise(18000) + "'"},
		[]string{"jsonb", `'{"a": "` + r.noise(9000) + `"}'`},
		[]string{"hstore", "'a=>" + r.noise(9000) + "'"},
		[]string{"text[]", list(func() string { return r.noise(16) })},
		[]string{"int[]", list(number)},
		[]string{"bigint[]", list(number)},
		[]string{"float8[]", list(func() string { return fmt.Sprint(r.rng.Float64()) })},
		[]string{"uuid[]", list(func() string { return r.noise(32) })},
	)
}

// createLarge returns a step that creates a table whose large values the log leaves out while they do not change.
func createLarge(columns func(*round) []column) func(*round) {
	return func(r *round) {
		r.pipeline.search["index.write.method"] = "upsert"
		r.insertEachValue(r.create(newTable("large", append(r.plainColumns(), columns(r)...)...)))

		// A sink cannot complete a row whose old key is in another partition, or was deleted before a crash.
		r.mayStop("left out the unchanged")
		r.pipeline.source["topic.creation.default.partitions"] = pick(r, "1", "1", "3")
	}
}

func createLargeWithPlaceholder(r *round) {
	createLarge(largeText)(r)
	r.pipeline.source["unavailable.value.placeholder"] = otherPlaceholder
}

func changeAroundLargeValues(r *round) {
	large := r.tables[1]
	r.insertEachValue(large)
	r.updateAll(large)
	r.settle()

	// Nothing is killed now, so a stop would be needless.
	causes := r.causes
	if r.pipeline.source["topic.creation.default.partitions"] == "1" {
		r.causes = nil
	}
	defer func() { r.causes = causes }()

	id := large.newID()
	r.exec("UPDATE large SET id = %d WHERE id = %d", id, large.ids[len(large.ids)-1])
	large.ids[len(large.ids)-1] = id
	r.settle()
}

// partitionSize is the range of ids in a partition.
const partitionSize = 100_000

func (r *round) createPartition(number int) {
	r.exec("CREATE TABLE parts_%d PARTITION OF parts FOR VALUES FROM (%d) TO (%d)", number, number*partitionSize, (number+1)*partitionSize)
}

// addLeaf creates a partition that has a topic and a target of its own.
func (r *round) addLeaf(number int) *table {
	leaf := newTable(fmt.Sprint("parts_", number), r.plainColumns()...)
	leaf.through = "parts"
	leaf.lastID = number * partitionSize

	r.createPartition(number)
	r.tables = append(r.tables, leaf)
	return leaf
}

func createPartitions(r *round) {
	delete(r.pipeline.source, "publication.autocreate.mode")
	r.exec("CREATE TABLE parts %s PARTITION BY RANGE (id)", newTable("parts", r.plainColumns()...).definition())
	r.addLeaf(0)
}

func addPartition(r *round) {
	r.maybeKillWorker()
	r.insert(r.addLeaf(1))
}

func detachPartition(r *round) {
	r.maybeKillWorker()
	r.mayStop("partition|publication")
	r.exec("ALTER TABLE parts DETACH PARTITION parts_0")
	r.tables[1].through = ""
	r.insert(r.tables[1])
}

// includeRootOnly names a partitioned table, and none of its partitions.
func includeRootOnly(r *round) {
	parts := newTable("parts", r.plainColumns()...)
	r.exec("CREATE TABLE parts %s PARTITION BY RANGE (id)", parts.definition())
	r.createPartition(0)
	r.tables = append(r.tables, parts)

	r.pipeline.source["table.include.list"] = "public.items,public.parts"
	r.mayStop(`publish\.via\.partition\.root`)
}

func createPartitionsViaRoot(r *round) {
	includeRootOnly(r)
	r.causes = nil
	r.pipeline.source["publish.via.partition.root"] = "true"

	// The old row has the identity of its partition, which need not be the root's.
	r.exec("ALTER TABLE %s REPLICA IDENTITY FULL", pick(r, "parts", "parts_0"))
}

func addPartitionViaRoot(r *round) {
	r.maybeKillWorker()
	r.createPartition(1)

	// From now on, a new key moves a row into the new partition.
	r.tables[1].lastID = partitionSize
	r.changeKey(r.tables[1])
}

func detachPartitionViaRoot(r *round) {
	addPartitionViaRoot(r)
	r.insertRow(r.tables[1], partitionSize-1, r.value)
	r.mayStop("partition")
	r.exec("ALTER TABLE parts DETACH PARTITION parts_0")

	// No partition takes the detached keys any more, so the workload must not use them again.
	parts := r.tables[1]
	parts.ids = slices.DeleteFunc(parts.ids, func(id int) bool { return id < partitionSize })
	parts.deleted = nil
}

func attachPartitionViaRoot(r *round) {
	r.maybeKillWorker()
	r.mayStop("partition")
	r.exec("CREATE TABLE parts_1 (LIKE parts INCLUDING ALL)")
	r.exec("INSERT INTO parts_1 (id) VALUES (%d)", partitionSize)
	r.exec("ALTER TABLE parts ATTACH PARTITION parts_1 FOR VALUES FROM (%d) TO (%d)", partitionSize, 2*partitionSize)
}

// insertUnseen inserts a row that no later step touches, so that its loss shows.
func (r *round) insertUnseen() {
	r.exec("INSERT INTO items (id) VALUES (-1)")
}

func recreatePublication(r *round) {
	r.maybeKillWorker()
	r.mayStop("publication")
	r.exec("DROP PUBLICATION dbz_publication")
	r.insertUnseen()
	r.exec("CREATE PUBLICATION dbz_publication FOR TABLE items")
}

func narrowPublication(r *round) {
	r.maybeKillWorker()
	r.mayStop("publication")
	change := pick(r,
		[2]string{"DROP TABLE items", "ADD TABLE items"},
		[2]string{"SET (publish = 'update, delete')", "SET (publish = 'insert, update, delete, truncate')"},
		[2]string{"SET TABLE items WHERE (id > 0)", "SET TABLE items"},
	)

	r.note(change[0])
	r.exec("ALTER PUBLICATION dbz_publication %s", change[0])
	r.insertUnseen()
	if pick(r, true, false) {
		r.note(change[1])
		r.exec("ALTER PUBLICATION dbz_publication %s", change[1])
	}
}

func changeReplicaIdentity(r *round) {
	items := r.tables[0]
	r.maybeKillWorker()
	for _, identity := range []string{"FULL", "USING INDEX items_pkey", "DEFAULT"} {
		r.exec("ALTER TABLE items REPLICA IDENTITY %s", identity)
		r.insertEachValue(items)
		r.changeKey(items)
		r.delete(items)
	}
	r.settle()

	// With this identity, the log has no old key for an update of the key.
	r.mayStop("identity")
	r.exec("ALTER TABLE items ADD other serial")
	r.exec("CREATE UNIQUE INDEX by_other ON items (other)")
	r.exec("ALTER TABLE items REPLICA IDENTITY USING INDEX by_other")
	r.changeKey(items)
	r.settle()
}

// createSeats makes a table whose rows can share a key within a statement.
func createSeats(r *round) {
	seats := newTable("seats", r.plainColumns()...)
	r.execOn(r.target, "target", "CREATE TABLE seats %s", seats.definition())
	r.exec("CREATE TABLE seats %s", seats.definition())
	r.exec("ALTER TABLE seats DROP CONSTRAINT seats_pkey, ADD PRIMARY KEY (id) DEFERRABLE, REPLICA IDENTITY FULL")
	r.exec("INSERT INTO seats (id, n) SELECT n, n FROM generate_series(1, 9) n")

	seats.frozen = true
	r.tables = append(r.tables, seats)
}

func shiftSeats(r *round) {
	r.maybeKillWorker()
	r.exec("UPDATE seats SET id = id + 1")
	r.exec("UPDATE seats SET id = 9 - id WHERE id IN (4, 5)")
}

func rewriteValues(r *round) {
	r.insertUnseen()
	r.settle()
	r.maybeKillWorker()
	r.execOn(r.target, "target", "ALTER TABLE items ALTER n TYPE bigint")
	r.exec("ALTER TABLE items ALTER n TYPE %s USING coalesce(n / 2, 7)", pick(r, "bigint", "int"))
}

func renameSchemaAndBack(r *round) {
	r.maybeKillWorker()
	r.mayStop("another name")
	r.exec("ALTER SCHEMA public RENAME TO away")
	r.exec("INSERT INTO away.items (id) VALUES (-1)")
	r.exec("ALTER SCHEMA away RENAME TO public")
}

func publishAll(r *round) { r.pipeline.source["publication.autocreate.mode"] = "all_tables" }

func stopLogging(r *round) {
	r.maybeKillWorker()
	r.mayStop("unlogged|publication")
	r.exec("ALTER TABLE items SET UNLOGGED")
	r.insertUnseen()
}

// createGenerated makes a table that PostgreSQL 18 refuses to update if a publication leaves its generated column out.
func createGenerated(r *round) {
	r.mayStop("generated")
	t := newTable("totals", append(r.plainColumns(), column{name: "twice", definition: "bigint", plain: true})...)
	r.execOn(r.target, "target", "CREATE TABLE totals %s", t.definition())

	t.columns[len(t.columns)-1].definition += " GENERATED ALWAYS AS (n * 2::bigint) STORED"
	r.exec("CREATE TABLE totals %s", t.definition())
	r.exec("ALTER TABLE totals REPLICA IDENTITY FULL")
	r.tables = append(r.tables, t)
}

// createKeylessNeighbor makes a table that is not captured, and that a publication of all tables would make read-only.
func createKeylessNeighbor(r *round) {
	if r.pipeline.source["publication.autocreate.mode"] == "all_tables" {
		r.mayStop("not_captured")
	}
	r.exec("CREATE TABLE not_captured AS SELECT 1 AS n")
}

func updateKeylessNeighbors(r *round) {
	r.exec("UPDATE not_captured SET n = 2")
	r.exec("CREATE TABLE IF NOT EXISTS not_captured_either AS SELECT 1 AS n")
	r.exec("UPDATE not_captured_either SET n = 2")
}
