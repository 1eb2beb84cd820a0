package mysql_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
)

func TestCaptureContinuesThroughAnOnlineMigration(t *testing.T) {
	const trigger = "CREATE TRIGGER pt AFTER INSERT ON items FOR EACH ROW " +
		"REPLACE INTO _items_new VALUES (NEW.id, NEW.name, 7);"
	for name, swap := range map[string]string{
		"gh-ost": "CREATE TABLE _items_del (id int); DROP TABLE _items_del; " +
			"RENAME /* gh-ost */ TABLE items TO _items_del, _items_new TO items",
		"two steps": "ALTER TABLE items RENAME _items_del; ALTER TABLE _items_new RENAME items",
		"percona":   trigger + "RENAME TABLE $DB.items TO $DB._items_old, $DB._items_new TO $DB.items; DROP TABLE _items_old",
		"drop":      "DROP TABLE items; RENAME TABLE _items_new TO items",
	} {
		for _, tables := range []string{`.*\.items`, ".*"} {
			t.Run(name, func(t *testing.T) {
				f := newFixture(t, "table.include.list="+tables)
				f.exec(items, "INSERT INTO items VALUES (1, 'a')")
				f.Drain()
				f.exec("CREATE TABLE _items_new LIKE items", "ALTER TABLE _items_new ADD n int NOT NULL DEFAULT 7",
					"INSERT INTO _items_new (id, name) SELECT * FROM items", swap)

				records := f.Drain()
				f.Crash()
				records = append(records, f.DrainSnapshots()...)
				f.exec("INSERT INTO items VALUES (2, 'b', 8)")
				records = append(records, f.Drain()...)

				isGhost := func(r connect.Record) bool { return strings.HasSuffix(r.Topic, "_new") }
				f.Expect(slices.DeleteFunc(records, isGhost), "r[1 a 7] c[2 b 8]")
				f.warned("items was replaced")
			})
		}
	}
}
