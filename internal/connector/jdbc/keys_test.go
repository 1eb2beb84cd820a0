package jdbc_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
	"github.com/klamm/klamm/internal/connector/jdbc"
)

func TestConfluentsUsualKeysAreKnown(t *testing.T) {
	const both = "connection.attempts=3 connection.backoff.ms=10000 dialect.name=SqliteDatabaseDialect "
	for c, pairs := range map[connect.Connector]string{
		jdbc.Source{}: both + "mode=bulk table.poll.interval.ms=60000 transaction.isolation.mode=READ_COMMITTED",
		jdbc.Sink{}:   both + "max.retries=10 retry.backoff.ms=3000",
	} {
		d, properties := c.Definition(), map[string]string{"connection.url": "jdbc:sqlite:x.db"}
		for pair := range strings.FieldsSeq(pairs) {
			key, value, _ := strings.Cut(pair, "=")
			properties[key] = value
			if !slices.ContainsFunc(d.Keys, func(k connect.Key) bool { return k.Matches(key) }) {
				t.Errorf("%s does not know %s", d.Class, key)
			}
		}
		if _, err := d.Parse(properties); err != nil {
			t.Error(err)
		}
	}
}

func TestOlderKeysKeepTheirMeaningWithAWarning(t *testing.T) {
	for _, c := range []struct {
		connector    connect.Connector
		older, wants string
	}{
		{jdbc.Source{}, "numeric.precision.mapping=true", "numeric.mapping=precision_only"},
		{jdbc.DebeziumSink{}, "table.name.format=t", "collection.name.format=t"},
		{jdbc.DebeziumSink{}, "database.time_zone=PST", "use.time.zone=PST"},
		{jdbc.DebeziumSink{}, "table.naming.strategy=io.debezium.connector.jdbc.naming.DefaultTableNamingStrategy", "collection.naming.strategy="},
	} {
		config, err := c.connector.Definition().Parse(connecttest.Config("connection.url=jdbc:sqlite:x.db", "mode=bulk", c.older))
		key, want, _ := strings.Cut(c.wants, "=")
		if err != nil || config.String(key) != want || len(config.Warnings()) != 1 {
			t.Errorf("%s gives %s=%s, the warnings %q and %v", c.older, key, config.String(key), config.Warnings(), err)
		}
	}
}

func TestDebeziumsKeysThatCannotBeHonoredAreRefusedByName(t *testing.T) {
	for key, lines := range map[string]string{
		"column.naming.strategy":     "column.naming.strategy=com.example.Snake",
		"collection.naming.strategy": "table.naming.strategy=io.debezium.connector.jdbc.naming.CustomCollectionNamingStrategy",
		"primary.key.mode":           "delete.enabled=true primary.key.mode=none",
		"field.exclude.list":         "field.include.list=a field.exclude.list=b",
		"use.time.zone":              "use.time.zone=GMT+19",
	} {
		_, err := jdbc.DebeziumSink{}.Definition().Parse(connecttest.Config(strings.Fields("connection.url=jdbc:sqlite:x.db " + lines)...))
		if err == nil || !strings.HasPrefix(err.Error(), key+": ") {
			t.Errorf("%s: got %v", lines, err)
		}
	}
}

func TestTimestampsKeepTheirDigitsInMappedColumns(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (n INT NOT NULL, at "+f.pick("TIMESTAMP", "", "DATETIME(6)")+" NOT NULL)",
			"INSERT INTO $T VALUES (1, '2020-01-02 08:00:00.000001')")
		micros := f.pick("1577952000000001", "1577923200000001", "1577923200000001") // SQLite's times are always in UTC
		for granularity, want := range map[string]string{
			"micros_long":               micros,
			"nanos_string":              `"` + micros + `000"`,
			"nanos_iso_datetime_string": `"2020-01-02T` + f.pick("16", "08", "08") + `:00:00.000001000"`,
		} {
			s := f.source("mode=timestamp+incrementing", "table.whitelist=$T", "db.timezone=GMT+8", "timestamp.granularity="+granularity,
				"timestamp.columns.mapping=other:[x],.*$T:[at]", "incrementing.column.mapping=.*:n")
			f.equal(f.plain(s.poll()), `{"n":1,"at":`+want+`}`)
		}
		f.fails(f.source("mode=timestamp", "table.whitelist=$T", "timestamp.columns.mapping=other:[at]").open(), "0 patterns")
	})
}
