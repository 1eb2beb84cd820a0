package sql_test

import (
	"bytes"
	"testing"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/syntax"
)

func TestOnlyRecordsThatInvolveViewsNeedVersion2(t *testing.T) {
	s := shopSession(t)
	for _, text := range syntax.Split(`CREATE MATERIALIZED VIEW kept AS TABLE customers;
		CREATE TABLE copied AS SELECT * FROM kept;
		CREATE TABLE plain AS SELECT * FROM customers; ALTER TABLE customers RENAME TO people`) {
		if _, err := s.Run(t.Context(), text); err != nil {
			t.Fatal(err)
		}
	}

	c, _ := s.Store.Current()
	for entry, version := range map[any]string{
		c.Views["KEPT"]:       "2",
		c.Sources["KEPT"]:     "2",
		c.CreatorOf("KEPT"):   "2",
		c.CreatorOf("COPIED"): "2",
		c.CreatorOf("PLAIN"):  "1",
		c.Sources["PEOPLE"]:   "1",
	} {
		if value := catalog.Put("", "", entry).Value; !bytes.HasPrefix(value, []byte(`{"version":`+version)) {
			t.Errorf("want version %s for %.100s", version, value)
		}
	}
}
