//go:build unix

package main

import "strings"

// operatorScenarios are routine actions. A task stops only where a scenario waits for that, and the targets end up equal.
func operatorScenarios() []scenario {
	return []scenario{
		{name: "online-migration", prepare: publishAllTables, event: migrateOnline},
		{name: "truncate", isPlain: true, prepare: useOnePartition, event: truncateAndRefill},
		{name: "pause", event: pauseSource},
		{name: "newly-listed", prepare: createUnlisted, event: listTable},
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

	// Only MySQL's log shows the name that marks the tool's table.
	if isPostgres(r.kind) {
		r.acceptLoss("was replaced", func() error { return nil })
	}

	r.awaitWarning("was replaced")
	r.maybeKillWorker()
	r.settle()
}

// useOnePartition restores the brokers' default, which the suites have changed. With more, the JDBC sink stops at a truncation.
func useOnePartition(r *round) { r.pipeline.source["topic.creation.default.partitions"] = "1" }

// truncateAndRefill does for the index what the search sink asks for. The table must follow by itself.
func truncateAndRefill(r *round) {
	items := r.tables[0]
	r.maybeKillWorker()
	r.exec("TRUNCATE items")
	items.ids = nil
	r.insert(items)

	r.acceptLoss("truncat", func() error { return r.deleteIndex(r.ctx, r.indexOf(items)) })
}

// pauseSource lets the database change while the source is paused.
func pauseSource(r *round) {
	r.awaitWarning("source RUNNING")
	r.try(func() error { return r.runCommand("connect", "pause", r.id+"-source", "--url", r.pipeline.url) })
	r.awaitStatus(func(all string, _ []string) bool {
		return !strings.Contains(all, "source RUNNING")
	}, "the source does not pause")

	for range 5 {
		r.write(r.tables[0])
		r.migrate(r.tables[0])
	}
	r.try(func() error { return r.runCommand("connect", "resume", r.id+"-source", "--url", r.pipeline.url) })
}

// unlisted is a table whose name the usual filter does not match.
func unlisted(r *round) *table { return newTable("not_listed", r.plainColumns()...) }

func createUnlisted(r *round) {
	r.exec("CREATE TABLE not_listed %s", unlisted(r).definition())
	r.exec("INSERT INTO not_listed VALUES (-1, 1, 'a'), (-2, NULL, NULL)")
}

func listTable(r *round) {
	r.killWorker()
	list := r.pipeline.source["table.include.list"]
	schema, _, _ := strings.Cut(list, `\`)
	r.pipeline.source["table.include.list"] = list + "," + schema + ".not_listed"
	r.tables = append(r.tables, unlisted(r))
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
		return r.runCommand("connect", "snapshot", r.id+"-source", r.id+".padded", "--url", r.pipeline.url)
	})
}
