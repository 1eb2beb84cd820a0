//go:build unix

package main

import (
	"fmt"
	"os/exec"
)

// operatorScenarios are routine actions, after which no task may stop.
func operatorScenarios() []scenario {
	return []scenario{
		{name: "online-migration", prepare: publishAllTables, event: migrateOnline},
		{name: "truncate", event: truncateAndRefill},
		{name: "padded-keys", servers: []string{"mariadb"}, prepare: createPaddedKeys, event: snapshotPaddedKeys},
	}
}

func publishAllTables(r *round) {
	if isPostgres(r.kind) {
		r.pipeline.source["publication.autocreate.mode"] = "all_tables"
	}
}

// migrateOnline swaps in a copy with other values, which only a new snapshot brings to the targets.
func migrateOnline(r *round) {
	r.maybeKillWorker()
	r.exec("CREATE TABLE _items_new %s", r.tables[0].definition())
	r.exec("INSERT INTO _items_new SELECT * FROM items")
	r.exec("UPDATE _items_new SET n = %s", r.unusedValue(r.tables[0]))

	const inTwoSteps = "ALTER TABLE items RENAME TO _items_old; ALTER TABLE _items_new RENAME TO items"
	if isPostgres(r.kind) || pick(r, true, false) {
		r.exec(inTwoSteps)
	} else {
		r.exec("RENAME TABLE items TO _items_old, _items_new TO items")
	}
	r.exec("DROP TABLE _items_old")

	r.awaitWarning("was replaced")
	r.maybeKillWorker()
	r.settle()
}

// truncateAndRefill expects a warning, because the targets keep their rows. Writing all keys again makes them equal.
func truncateAndRefill(r *round) {
	r.maybeKillWorker()
	r.exec("TRUNCATE items")
	r.awaitWarning("was truncated")

	items := r.tables[0]
	ids := items.ids
	items.ids = nil
	for _, id := range ids {
		r.insertRow(items, id, r.value)
	}
}

// createPaddedKeys makes a table whose index has another order than the comparisons of its key.
func createPaddedKeys(r *round) {
	padded := r.create(newTable("padded", column{name: "k", definition: "char(8) COLLATE utf8mb4_nopad_bin", plain: true}))
	padded.frozen = true
	r.exec("ALTER TABLE padded DROP PRIMARY KEY, ADD PRIMARY KEY (k)")
	r.exec("INSERT INTO padded VALUES (1, 'a')")

	r.pipeline.source["message.key.columns"] = r.id + ".padded:id"
	r.pipeline.source["incremental.snapshot.chunk.size"] = "1"
}

func snapshotPaddedKeys(r *round) {
	r.exec(`SET sql_log_bin = 0; INSERT INTO padded VALUES (2, 'b'), (3, 'b\r'), (4, 'b\t'), (5, 'c');
		SET sql_log_bin = 1`)
	r.fill()
	r.awaitWarning("source RUNNING")

	r.try(func() error {
		command := exec.CommandContext(r.ctx, r.klamm, "connect", "snapshot", r.id+"-source", r.id+".padded",
			"--url", r.pipeline.url)
		if out, err := command.CombinedOutput(); err != nil {
			return fmt.Errorf("ask for a snapshot: %w: %s", err, out)
		}
		return nil
	})
}
