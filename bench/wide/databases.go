package main

import (
	"database/sql"
	"fmt"

	_ "github.com/jackc/pgx/v5/stdlib"
)

// primaryKey ends the definition of a table that has one.
const primaryKey = ", PRIMARY KEY (id)"

var upsertSettings = []string{"insert.mode=upsert", "pk.mode=record_value", "pk.fields=id"}

var databaseRows = []row{
	{
		name: "jdbc/insert", target: 1.5,
		ours: jdbcSink(jsonTopic, noKey, "insert.mode=insert", "pk.mode=none"),
		peer: peer{"COPY FROM", copyFrom("")},
	},
	{
		name: "jdbc/upsert", target: 2.5,
		ours: jdbcSink(jsonTopic, newKeys, upsertSettings...),
		peer: peer{"COPY FROM, with the key", copyFrom(primaryKey)},
	},
	{
		name: "jdbc/update", target: 2.5,
		ours: jdbcSink(jsonTopic, existingKeys, upsertSettings...),
		peer: peer{"COPY FROM, with the key", copyFrom(primaryKey)},
	},
	{
		name: "jdbc/avro",
		ours: jdbcSink(avroTopic, noKey, "insert.mode=insert", "pk.mode=none"),
		peer: peer{"COPY FROM", copyFrom("")},
	},
	{
		name: "jdbc/source",
		ours: jdbcSource,
		peer: postgresToJSON,
	},
}

var postgresToJSON = peer{"psql, rows as JSON", func(t *trial) {
	command(psql()+" -At -c", prints(asJSON, sameScalars), "SELECT to_json(t) FROM $table AS t")(t)
}}

// sinkTable creates the table for a sink, and returns the SQL condition for the rows that the sink has written.
type sinkTable func(*trial) (isWritten string)

func noKey(t *trial) string {
	t.newTable("")
	return "true"
}

func newKeys(t *trial) string {
	t.newTable(primaryKey)
	return "true"
}

// existingKeys has a row for each key, so that every upsert is an update.
func existingKeys(t *trial) string {
	t.newTable(primaryKey)
	t.execute("INSERT INTO " + t.name + " (id) SELECT id FROM " + t.fixture("table"))
	t.execute("CHECKPOINT")

	return fmt.Sprintf("xmin <> '%d'::xid", t.queryNumber("SELECT xmin::text::bigint FROM "+t.name+" LIMIT 1"))
}

// jdbcSink returns a side that writes the input's scalar columns into a table.
func jdbcSink(topic func(*trial) []string, create sinkTable, settings ...string) func(*trial) {
	return func(t *trial) {
		isWritten := create(t)

		// Counting rows would take processor time from the sink, so it begins when the table has nearly its final size.
		// COPY extends a table by up to 512 KiB more than it needs.
		nearlyFull := t.queryNumber("SELECT pg_relation_size('"+t.fixture("table")+"')")*9/10 - 1<<20
		isDone := func() bool {
			return t.queryNumber("SELECT pg_relation_size('"+t.name+"')") >= nearlyFull &&
				t.queryNumber("SELECT count(*) FROM "+t.name+" WHERE "+isWritten) >= t.records
		}

		t.measureConnector(isDone, with(with(topic(t), settings...),
			"connector.class=JdbcSink",
			"connection.url="+jdbcURL(),
			"table.name.format=$name",
			"fields.whitelist="+joinColumns(t.scalars(), columnName),
		)...)
		t.checkTable()
	}
}

func jdbcSource(t *trial) {
	source(writes(asJSON, sameScalars), with(plainJSON,
		"connector.class=JdbcSource",
		"connection.url="+jdbcURL(),
		"query=SELECT * FROM $table",
		"mode=incrementing",
		"incrementing.column.name=id",
		"topic.prefix=$new",
	)...)(t)
}

func copyFrom(key string) func(*trial) {
	return func(t *trial) {
		t.newTable(key)
		t.measure(t.prepareCopy(t.name))
		t.checkTable()
	}
}

func (t *trial) prepareCopy(table string) (run func()) {
	return t.prepare(psql()+" -c", `\copy `+table+` FROM '$scalarCSV' (FORMAT csv, HEADER)`)
}

func (t *trial) copyInto(table string) { t.prepareCopy(table)() }

// newTable creates the trial's own table.
func (t *trial) newTable(key string) {
	t.createTable(t.name, key)
	t.cleanUp(func() { t.execute("DROP TABLE " + t.name) })

	// Otherwise one trial would pay for writing the pages of another.
	t.execute("CHECKPOINT")
}

func (t *trial) createTable(name, key string) {
	t.execute(fmt.Sprintf("CREATE TABLE %s (%s%s) WITH (autovacuum_enabled = off)", name, joinColumns(t.scalars(), sqlColumn), key))
}

// checkTable checks that the trial's table has the input's scalar columns.
func (t *trial) checkTable() {
	columns := joinColumns(t.scalars(), func(c column) string { return c.name + "::text" })
	t.run(psql()+" -c", "COPY (SELECT "+columns+" FROM $name) TO STDOUT (FORMAT csv, HEADER)")
	prints(asCSV, sameScalars)(t)
}

func (t *trial) execute(statement string) {
	_, err := t.postgres().ExecContext(t.ctx, statement)
	t.must(err)
}

func (t *trial) queryNumber(query string) (n int) {
	t.must(t.postgres().QueryRowContext(t.ctx, query).Scan(&n))
	return n
}

func (t *trial) postgres() *sql.DB {
	return t.database("postgres", postgresPort, "/usr/lib/postgresql/*/bin/postgres", "pgx", postgresURL())
}

// database returns a client of a server, which it starts on first use.
func (t *trial) database(name string, offset int, installed, driver, url string) *sql.DB {
	if t.databases[name] == nil {
		t.startOther("interop/internal/databases", name, offset, installed)

		db, err := sql.Open(driver, url)
		t.must(err)
		t.databases[name] = db

		t.await(func() bool { return db.PingContext(t.ctx) == nil })
	}

	return t.databases[name]
}

func postgresURL() string { return "postgres://klamm:klamm-test@" + address(postgresPort) + "/klamm" }

func jdbcURL() string {
	return "jdbc:postgresql://" + address(postgresPort) + "/klamm?user=klamm&password=klamm-test"
}

func psql() string { return "psql -X -q -v ON_ERROR_STOP=1 " + postgresURL() }
