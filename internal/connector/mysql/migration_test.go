package mysql_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/debezium"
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

func TestANameThatAnOlderOffsetListsAsVacatedMayHaveATable(t *testing.T) {
	// resume lets a task continue from an offset that lists the table items, as release 0.7 did after a DROP TABLE.
	resume := func(t *testing.T, before string) *fixture {
		f := newFixture(t)
		f.exec(items, "INSERT INTO items VALUES (1, 'a')", "CREATE TABLE other (id int PRIMARY KEY)")
		f.Drain()
		f.exec(before, "INSERT INTO other VALUES (1)")
		f.Drain()
		f.Crash()

		history := map[string]any{}
		if text, ok := f.Offset["klamm.history"].(string); ok {
			f.OK(json.Unmarshal([]byte(text), &history))
		}
		delete(history, "vacant")
		history["vacated"] = []debezium.TableName{{Schema: f.name, Table: "items"}}
		text, err := json.Marshal(history)
		f.OK(err)
		f.Offset["klamm.history"] = string(text)
		return f
	}
	const conditional = "CREATE TABLE IF NOT EXISTS items (id int PRIMARY KEY, name text)"

	t.Run("created again", func(t *testing.T) {
		f := resume(t, "DROP TABLE items")
		f.exec(items, "INSERT INTO items VALUES (2, 'b')")
		f.Expect(f.Drain(), "t c[2 b]")
	})
	t.Run("replaced", func(t *testing.T) {
		f := resume(t, "DROP TABLE items")
		f.exec("RENAME TABLE other TO items")
		f.Stops("was replaced")
	})
	t.Run("perhaps created again", func(t *testing.T) {
		f := resume(t, "DROP TABLE items")
		f.exec(conditional, "INSERT INTO items VALUES (2, 'b')")
		f.Expect(f.Stops("IF NOT EXISTS"), "")
		f.Accept()
		f.Expect(f.Until(1)[:1], "c[2 b]")
	})
	t.Run("shown to exist", func(t *testing.T) {
		f := resume(t, "DO 0")
		f.exec("INSERT INTO items VALUES (2, 'b')", conditional, "INSERT INTO items VALUES (3, 'c')")
		f.Expect(f.Drain(), "c[2 b] c[3 c]")
	})
}
