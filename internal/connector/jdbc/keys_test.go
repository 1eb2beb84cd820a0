package jdbc_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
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
