package main

import (
	"database/sql"
	"fmt"
	"strconv"

	"github.com/go-sql-driver/mysql"
)

var captureRows = []row{
	{
		name: "postgres/snapshot",
		ours: postgresSnapshot,
		peer: postgresToJSON,
	},
	{
		name: "postgres/changes",
		ours: postgresChanges,
		peer: peer{"the COPY that makes them", copyFrom(primaryKey)},
	},
	{
		name: "mariadb/snapshot",
		ours: mariaDBSnapshot,
		peer: peer{"the LOAD DATA that fills it", loadsMariaDB},
	},
	{
		name: "mariadb/changes",
		ours: mariaDBChanges,
		peer: peer{"the LOAD DATA that makes them", loadsMariaDB},
	},
}

func postgresSnapshot(t *trial) {
	t.newTable(primaryKey)
	t.copyInto(t.name)

	create := t.preparePostgresCapture()
	t.measureUntil(create, t.watchConnector(t.watchTopic()))
	writes(inField("after", asJSON), sameScalars)(t)
}

// postgresChanges times one transaction, from its beginning until its events are in their topic.
func postgresChanges(t *trial) {
	t.newTable(primaryKey)
	t.preparePostgresCapture()()
	t.await(t.watchConnector(func() bool {
		return t.queryNumber("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") > 0
	}))

	t.measureUntil(t.prepareCopy(t.name), t.watchConnector(t.watchTopic()))
	writes(inField("after", asJSON), sameScalars)(t)
}

func (t *trial) preparePostgresCapture() (create func()) {
	// A slot that stayed would keep the server's log, and there are few.
	t.cleanUp(func() {
		t.await(func() bool { return t.queryNumber("SELECT count(*) FROM pg_replication_slots WHERE active") == 0 })
		t.execute("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")
		t.execute("DROP PUBLICATION IF EXISTS " + t.name)
	})

	return t.prepareCapture("public", postgresPort,
		"connector.class=io.debezium.connector.postgresql.PostgresConnector",
		"database.dbname=klamm",
		"slot.name=$name",
		"publication.name=$name",
	)
}

func (t *trial) prepareCapture(schema string, offset int, settings ...string) (create func()) {
	t.topic = t.name + "." + schema + "." + t.name
	t.newTopic() // now, so that it is deleted after the connector

	return t.prepareConnector(with(with(plainJSON, settings...),
		"key.converter=JsonConverter",
		"key.converter.schemas.enable=false",
		"database.hostname=127.0.0.1",
		"database.port="+strconv.Itoa(*port+offset),
		"database.user=klamm",
		"database.password=klamm-test",
		"topic.prefix=$name",
		"table.include.list="+schema+".$name",
	)...)
}

func loadsMariaDB(t *trial) {
	t.measure(t.prepareMariaDBLoad())

	var count int
	t.must(t.mariaDB().QueryRowContext(t.ctx, "SELECT count(*) FROM "+t.name).Scan(&count))
	t.compare(digest{count: count}, digest{count: t.records})
}

func mariaDBSnapshot(t *trial) {
	t.prepareMariaDBLoad()()

	create := t.prepareMariaDBCapture()
	t.measureUntil(create, t.watchConnector(t.watchTopic()))
	writes(inField("after", asJSON), sameScalars)(t)
}

func mariaDBChanges(t *trial) {
	const readers = "SELECT coalesce(max(id), 0) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'"
	newestReader := func() (id int) {
		t.must(t.mariaDB().QueryRowContext(t.ctx, readers).Scan(&id))
		return id
	}

	// The server notices late that an earlier trial's connector has gone.
	load, earlier := t.prepareMariaDBLoad(), newestReader()
	t.prepareMariaDBCapture()()
	t.await(t.watchConnector(func() bool { return newestReader() > earlier }))

	t.measureUntil(load, t.watchConnector(t.watchTopic()))
	writes(inField("after", asJSON), sameScalars)(t)
}

func (t *trial) prepareMariaDBCapture() (create func()) {
	return t.prepareCapture("klamm", mariaDBPort,
		"connector.class=io.debezium.connector.mariadb.MariaDbConnector",
		"database.server.id=2",
	)
}

// prepareMariaDBLoad creates the trial's table, and returns a function that fills it. Booleans are text there, because
// MariaDB's are numbers.
func (t *trial) prepareMariaDBLoad() (run func()) {
	execute := func(statement string) {
		_, err := t.mariaDB().ExecContext(t.ctx, statement)
		t.must(err)
	}

	columns := joinColumns(t.scalars(), func(c column) string {
		if c.kind == boolean {
			c.kind = text
		}
		return sqlColumn(c)
	})
	execute(fmt.Sprintf("CREATE TABLE %s (%s%s)", t.name, columns, primaryKey))
	t.cleanUp(func() { execute("DROP TABLE " + t.name) })

	path := t.fixture("scalarCSV")
	mysql.RegisterLocalFile(path)

	variables := joinColumns(t.scalars(), func(c column) string { return "@" + c.name })
	values := joinColumns(t.scalars(), func(c column) string { return fmt.Sprintf("%s = nullif(@%[1]s, '')", c.name) })
	return func() {
		execute(fmt.Sprintf(`LOAD DATA LOCAL INFILE '%s' INTO TABLE %s CHARACTER SET utf8mb4
			FIELDS TERMINATED BY ',' OPTIONALLY ENCLOSED BY '"' ESCAPED BY '' IGNORE 1 LINES (%s) SET %s`, path, t.name, variables, values))
	}
}

func (t *trial) mariaDB() *sql.DB {
	return t.database("mariadb", mariaDBPort, "/usr/sbin/mariadbd", "mysql", "klamm:klamm-test@tcp("+address(mariaDBPort)+")/klamm")
}
