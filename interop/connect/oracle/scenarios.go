//go:build unix

package main

import "slices"

// scenariosFor returns the scenarios for a kind of server. The slow ones come first.
func scenariosFor(kind string) []scenario {
	own := mysqlScenarios()
	if isPostgres(kind) {
		own = postgresScenarios()
	}

	all := slices.Concat([]scenario{
		{name: "lagging-standby", ownServer: true, prepare: startReplica, event: promoteLaggingStandby},
		{name: "prepared", ownServer: true, prepare: prepareBeforeSnapshot, begin: commitAfterSnapshot, event: decideLater},
		{name: "plain"},
		{name: "later-default", prepare: createStates, event: setDefaultLater},
		{name: "null-and-default", prepare: createStatesWithDefault, event: writeNull},
		{name: "narrow-column", prepare: createNarrowTarget, event: writeLongFraction},
		{name: "wider-column", event: widenColumn},
		{name: "new-table", event: createTableLater},
		{name: "swap", event: swapByRename},
		{name: "server-crash", ownServer: true, event: crashServer},
	}, operatorScenarios(), own)
	return slices.DeleteFunc(all, func(s scenario) bool { return s.servers != nil && !slices.Contains(s.servers, kind) })
}

func startReplica(r *round) {
	if !isPostgres(r.kind) {
		r.try(func() error { return r.standby.start(r.ctx) })
		r.try(func() error { return r.standby.follow(r.ctx, r.primary) })
	}
}

// promoteLaggingStandby loses changes that the targets have already, so only a stop can be right.
func promoteLaggingStandby(r *round) {
	r.detachStandby()

	items := r.tables[0]
	r.exec("CREATE TABLE not_captured (id int PRIMARY KEY, body text)")
	for id := range 5 {
		r.exec("INSERT INTO not_captured VALUES (%d, '%s')", id, r.noise(30_000))
		r.insertRow(items, items.newID(), r.value)
	}
	r.settle()

	r.mayStop("timeline|history|failover|GTID|another server")
	r.promote()
}

// detachStandby leaves the standby with what the primary has now.
func (r *round) detachStandby() {
	r.note("the standby falls behind")
	if !isPostgres(r.kind) {
		r.try(func() error { return r.standby.stopFollowing(r.ctx, r.primary) })
		return
	}

	// A clean stop waits for all clients.
	r.killWorker()
	r.source.close()
	r.try(func() error { return r.primary.copyAsStandby(r.ctx, r.standby) })
	r.reconnect()
}

func (r *round) promote() {
	r.maybeKillWorker()
	r.note("promote the standby")
	r.try(func() error { return r.standby.replace(r.ctx, r.primary) })
	r.reconnect()
}

func crashServer(r *round) {
	r.fill()
	r.note("kill the server")
	r.primary.Kill()
	r.try(func() error { return r.primary.start(r.ctx) })
	r.reconnect()
}

// createStates makes a table whose column gets a default later.
func createStates(r *round) {
	states := r.create(newTable("states", column{name: "state", definition: "varchar(10)", plain: true}))
	states.frozen = true
	r.exec("INSERT INTO states VALUES (1, 'new')")
}

func setDefaultLater(r *round) {
	r.killWorker()
	r.exec("INSERT INTO states VALUES (2, NULL)")
	r.exec("ALTER TABLE states ALTER state SET DEFAULT 'paid'")
	r.exec("INSERT INTO states (id) VALUES (3)")
}

func createStatesWithDefault(r *round) {
	states := r.create(newTable("states", column{name: "state", definition: "varchar(10) DEFAULT 'paid'", plain: true}))
	states.frozen = true
	r.exec("INSERT INTO states (id) VALUES (1)")
}

func writeNull(r *round) {
	r.exec("INSERT INTO states VALUES (2, NULL)")
	r.exec("UPDATE states SET state = NULL WHERE id = 1")
}

// createNarrowTarget makes a table whose copy has fewer digits after the point.
func createNarrowTarget(r *round) {
	prices := r.create(newTable("prices", column{name: "price", definition: "decimal(10, 4)"}))
	prices.frozen = true
	r.execOn(r.target, "target", "DROP TABLE prices")
	r.execOn(r.target, "target", "CREATE TABLE prices (id int PRIMARY KEY, price decimal(10, 2))")
	r.exec("INSERT INTO prices VALUES (1, NULL)")
}

func writeLongFraction(r *round) {
	r.mayStop("column price .* round")
	r.exec("INSERT INTO prices VALUES (2, 1.2345)")
}

func widenColumn(r *round) {
	r.maybeKillWorker()
	r.fill()
	if isPostgres(r.kind) {
		r.execBoth("ALTER TABLE items ALTER n TYPE bigint")
	} else {
		r.execBoth("ALTER TABLE items MODIFY n bigint")
	}

	// A real index has the mapping of the first schema, which cannot hold more than 32 bits.
	r.insertEachValue(r.tables[0])
}

// createTableLater leaves it to the sink to create the target.
func createTableLater(r *round) {
	r.maybeKillWorker()

	t := newTable("later", r.plainColumns()...)
	r.exec("CREATE TABLE %s %s", t.name, t.definition())
	r.tables = append(r.tables, t)
	r.insert(t)
}

// swapByRename replaces a table by a copy, as tools for online migrations do.
func swapByRename(r *round) {
	r.maybeKillWorker()
	r.exec("CREATE TABLE items_new %s", r.tables[0].definition())
	r.exec("INSERT INTO items_new SELECT * FROM items")
	r.exec("UPDATE items_new SET n = %s", r.unusedValue(r.tables[0]))
	if isPostgres(r.kind) {
		r.exec("BEGIN; ALTER TABLE items RENAME TO items_old; ALTER TABLE items_new RENAME TO items; COMMIT")
	} else {
		r.exec("RENAME TABLE items TO items_old, items_new TO items")
	}

	r.acceptLoss("was replaced", func() error { return nil })
}

// typed returns columns for lines of a definition and values.
func typed(lines ...[]string) (columns []column) {
	for _, line := range lines {
		columns = append(columns, column{name: columnName(line[0]), definition: line[0], values: line[1:]})
	}
	return columns
}

// columnName returns a name that shows a column's type in a failure.
func columnName(definition string) string {
	name := []byte("a_" + definition)
	for i, c := range name {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') {
			name[i] = '_'
		}
	}
	return string(name)
}

// createTypes returns a step that creates a table, and writes each value for the snapshot to find.
func createTypes(columns func(*round) []column) func(*round) {
	return func(r *round) { r.insertEachValue(r.create(newTable("types", columns(r)...))) }
}

// logTypes writes each value again, for the log to carry.
func logTypes(r *round) { r.insertEachValue(r.tables[1]) }

// oddValue returns a scenario that writes a value which no field of its column's type holds.
func oddValue(name, definition, value string) scenario {
	return scenario{
		name:    name,
		isPlain: true,
		prepare: func(r *round) { r.create(newTable("odd", column{name: "v", definition: definition})).frozen = true },
		event: func(r *round) {
			r.maybeKillWorker()
			r.mayStop(`odd\.v has a value`)
			if !isPostgres(r.kind) {
				r.exec("SET sql_mode = ''")
			}
			r.exec("INSERT INTO odd VALUES (1, '%s')", value)
		},
	}
}

// dates are types that a database may take for numbers.
func dates(*round) []column {
	return typed([]string{"date", "'2025-01-13'", "'2025-01-14'"})
}
