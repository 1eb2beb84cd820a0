package sql_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/syntax"
)

func TestStoredExpressionsHaveTheirZone(t *testing.T) {
	for _, c := range []struct{ columns, zone string }{
		{"at timestamptz(3), id text", "Asia/Tokyo"},
		{"at timestamptz, id text", "UTC"},
		{"at timestamptz(3), id uuid", "UTC"},
	} {
		script := fmt.Sprintf(`SET 'klamm.dialect' = 'standard'; SET 'klamm.time.zone' = '%s';
			CREATE STREAM s (%s) WITH (kafka_topic = 's', value_format = 'JSON', partitions = 1);
			CREATE STREAM t AS SELECT date_trunc('day', at + interval '1 day'), at::timestamp, id::uuid, now() FROM s`,
			c.zone, c.columns)

		s := shopSession(t)
		var id string
		for _, text := range syntax.Split(script) {
			result, err := s.Run(t.Context(), text)
			if err != nil {
				t.Fatal(err)
			}
			id = result.(*engine.Status).QueryID
		}

		known, err := s.Store.Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		query := known.Queries[id]
		stored := string(catalog.Put(catalog.QueryRecord, id, query).Value)
		if !strings.Contains(stored, `"zone":"`+c.zone) {
			t.Errorf("%+v: the stored expressions lack the zone", c)
		}
	}
}
