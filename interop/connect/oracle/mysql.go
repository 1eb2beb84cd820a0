//go:build unix

package main

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf16"
)

func mysqlScenarios() []scenario {
	return []scenario{
		{name: "level-standby", ownServer: true, prepare: startReplica, event: promoteLevelStandby},
		{name: "types", prepare: createTypes(mysqlTypes), event: logTypes},
		oddValue("unsigned", "bigint unsigned", "18446744073709551615"),
		oddValue("zero-date", "date", "0000-00-00"),
		{name: "cascade", prepare: createCascade, event: deleteParent},
		{name: "dates", prepare: createTypes(dates), event: logTypes},
		{name: "charsets", prepare: createCharsets, event: insertRepertoires},
		{name: "compressed", servers: []string{"mysql"}, event: compressTransactions},
		{name: "statement-format", event: logStatements},
		{name: "minimal-image", event: logMinimalRows},
		{name: "new-partition", prepare: createRanges, event: addRange},
		{name: "dropped-partition", prepare: createRanges, event: dropRange},
	}
}

// promoteLevelStandby loses nothing, so the task must continue.
func promoteLevelStandby(r *round) {
	r.fill()
	r.detachStandby()
	r.promote()
}

func createCascade(r *round) {
	r.create(newTable("notes", column{name: "owner", definition: "int", plain: true})).frozen = true
	r.exec("CREATE TABLE not_captured (id int PRIMARY KEY); INSERT INTO not_captured VALUES (1), (2)")
	r.exec("ALTER TABLE notes ADD FOREIGN KEY (owner) REFERENCES not_captured (id) ON DELETE %s", pick(r, "CASCADE", "SET NULL"))
	r.exec("INSERT INTO notes VALUES (1, 1), (2, 2)")
}

func deleteParent(r *round) {
	r.maybeKillWorker()
	r.mayStop("foreign key")
	r.exec("DELETE FROM not_captured WHERE id = 1")
}

func mysqlTypes(r *round) []column {
	largest := "9223372036854775807" // the scenario unsigned has a larger one
	if r.isTuned() {
		largest = "18446744073709551615"
	}

	return typed(
		[]string{"tinyint", "-128", "127"},
		[]string{"tinyint unsigned", "255"},
		[]string{"boolean", "true", "false", "2"},
		[]string{"smallint unsigned", "65535"},
		[]string{"mediumint", "-8388608", "8388607"},
		[]string{"int unsigned", "4294967295"},
		[]string{"bigint", "-9223372036854775808", "9007199254740993"},
		[]string{"bigint unsigned", largest, "0"},
		[]string{"float", "0.1", "-3.4e38"},
		[]string{"double", "0.1", "1.7976931348623157e308", "-1e-300"},
		[]string{"decimal(30,10)", "0", "-0.0000000001", "12345678901234567890.0123456789"},
		[]string{"bit(1)", "b'1'", "b'0'"},
		[]string{"bit(11)", "b'101'", "b'10000000000'"},
		[]string{"bit(64)", "18446744073709551615", "1"},
		[]string{"char(4)", "'ab'", "'äöüß'"},
		[]string{"varchar(300)", "''", `'a\\b\n\0'`, "REPEAT('é', 300)"},
		[]string{"mediumtext", "'" + r.noise(70_000) + "'", "'x'", "'y'"},
		[]string{"binary(4)", "x'00ff'", "x'01020304'"},
		[]string{"blob", "x''", "x'00ff5c27'"},
		[]string{"year", "1901", "2155"},
		[]string{"date", "'2025-01-13'", "'1969-12-31'", "'0069-01-01'", "'1000-01-01'", "'9999-12-31'"},
		[]string{"time", "'00:00:00'", "'-838:59:59'", "'838:59:59'"},
		[]string{"time(6)", "'23:59:59.999999'", "'-00:00:00.000001'"},
		[]string{"datetime", "'2025-03-30 02:30:00'", "'1000-01-01'"},
		[]string{"datetime(6)", "'1969-12-31 23:59:59.999999'", "'9999-12-31 23:59:59.999999'"},
		[]string{"timestamp(6) null", "'2025-01-13 01:02:03.000004'", "'1970-01-01 00:00:01'"},
		[]string{"json", `'{"b": 1, "a": [null, "é", 1.5]}'`, `'"text"'`},
		[]string{"enum('sad','glad')", "'sad'", "'glad'"},
		[]string{"set('a','b','c')", "''", "'a,c'"},
		[]string{"point", "POINT(1.5, -2)"},
		[]string{"geometry", "ST_GeomFromText('LINESTRING(0 0, 1 1)')"},
	)
}

// createCharsets makes a table with a column for each character set, whose target has only Unicode.
func createCharsets(r *round) {
	t := newTable("charsets")
	t.frozen = true
	for _, name := range r.characterSets() {
		t.columns = append(t.columns, column{name: "in_" + name, definition: "mediumtext", plain: true})
	}
	r.execOn(r.target, "target", "CREATE TABLE charsets %s CHARACTER SET utf8mb4", t.definition())

	for i, c := range t.columns {
		name := strings.TrimPrefix(c.name, "in_")
		t.columns[i].definition += " CHARACTER SET " + name
		t.columns[i].values = []string{r.repertoire(name)}
	}
	r.exec("CREATE TABLE charsets %s", t.definition())
	r.tables = append(r.tables, t)
	insertRepertoires(r)
}

// insertRepertoires gives each column a row of its own, because all together would be too large for a record.
func insertRepertoires(r *round) {
	t := r.tables[1]
	for _, c := range t.columns {
		r.exec("INSERT INTO charsets (id, %s) VALUES (%d, %s)", c.name, t.newID(), c.values[0])
	}
}

// characterSets returns the common character sets that the server has, and some of the others.
func (r *round) characterSets() []string {
	var all string
	r.try(func() error {
		const query = "SELECT GROUP_CONCAT(character_set_name ORDER BY character_set_name) FROM information_schema.character_sets"
		return r.source.QueryRowContext(r.ctx, query).Scan(&all)
	})

	common := []string{"latin1", "latin2", "cp1251", "greek", "hebrew", "sjis", "ujis", "euckr", "gbk", "big5", "utf8mb3", "utf16"}
	return slices.DeleteFunc(strings.Split(all, ","), func(name string) bool {
		return name == "binary" || !slices.Contains(common, name) && r.rng.IntN(3) > 0
	})
}

// repertoire returns a literal with each character of the Basic Multilingual Plane that a character set has.
func (r *round) repertoire(charset string) string {
	var all strings.Builder
	for c := rune(1); c <= 0xFFFD; c++ {
		if !utf16.IsSurrogate(c) {
			all.WriteRune(c)
		}
	}

	// The server turns the other characters into question marks.
	var encoded string
	r.try(func() error {
		query := fmt.Sprintf("SELECT HEX(REPLACE(CONVERT(_utf8mb4 x'%x' USING %s), '?', ''))", all.String(), charset)
		return r.source.QueryRowContext(r.ctx, query).Scan(&encoded)
	})
	return fmt.Sprintf("_%s x'%s'", charset, encoded)
}

func compressTransactions(r *round) {
	r.maybeKillWorker()
	r.exec("SET SESSION binlog_transaction_compression = ON")
	r.exec("INSERT INTO items (id, note) VALUES (-1, REPEAT('a', 10000))")
}

func logStatements(r *round) {
	r.maybeKillWorker()
	r.mayStop("binlog_format|statement")
	r.exec("SET SESSION binlog_format = STATEMENT")
	r.insertUnseen()
	r.exec("SET SESSION binlog_format = ROW")
}

func logMinimalRows(r *round) {
	r.maybeKillWorker()
	r.mayStop("binlog_row_image")
	r.exec("SET SESSION binlog_row_image = MINIMAL")
	r.exec("UPDATE items SET n = %s", r.unusedValue(r.tables[0]))
	r.exec("SET SESSION binlog_row_image = FULL")
}

func createRanges(r *round) {
	r.create(newTable("parts", r.plainColumns()...))
	r.exec("ALTER TABLE parts PARTITION BY RANGE (id) (PARTITION p0 VALUES LESS THAN (%d))", partitionSize)
}

func addRange(r *round) {
	r.maybeKillWorker()
	r.exec("ALTER TABLE parts ADD PARTITION (PARTITION p1 VALUES LESS THAN (%d))", 2*partitionSize)
	r.tables[1].lastID = partitionSize
	r.changeKey(r.tables[1])
}

func dropRange(r *round) {
	addRange(r)
	r.insertRow(r.tables[1], partitionSize-1, r.value)
	r.mayStop("partition")
	r.exec("ALTER TABLE parts DROP PARTITION p0")
}
