//go:build unix

package main

import (
	"cmp"
	"strings"
)

// target is a table that exists before its sink. Its records have the fields id, shop, name and size, which is the
// length of name. No two rows of the source have the same name at once.
type target struct {
	name string
	// id and size replace the type INT of these columns.
	id, size string
	// keys follows the columns.
	keys string
	// before and after are statements around CREATE TABLE, and later runs in the middle. $T is the table.
	before, after, later string
	// ids replaces the numbers from 0 on.
	ids []any
	// wide adds shop to the records' key.
	wide bool
	mode string
	// matching is klamm.key.matching, or "" for its default.
	matching string
	// cause matches what the task may say instead of keeping the table equal.
	cause string
}

func targetsFor(kind string) []target {
	by := func(postgres, mysql, sqlite string) string {
		switch {
		case isPostgres(kind):
			return postgres
		case kind == "sqlite":
			return sqlite
		}
		return mysql
	}

	const primary, duplicate, otherKey = ", PRIMARY KEY (id)", "duplicate|unique", "the records' key"
	similar := []any{"ab", "AB", "ab ", "áb", "abc", "abd"}
	return []target{
		{name: "same-key", keys: primary},
		{name: "nullable-key", keys: ", UNIQUE (id)"},
		{name: "deferrable-key", keys: primary + by(" DEFERRABLE", "", "")},
		{name: "no-key", cause: otherKey},
		{name: "wider-key", keys: ", PRIMARY KEY (id, shop)", cause: otherKey},
		{name: "narrower-key", keys: primary, wide: true, cause: otherKey},
		{name: "moving-unique", keys: primary + ", UNIQUE (name)"},
		{
			name: "expression-index", keys: primary,
			after: "CREATE UNIQUE INDEX $T_i ON $T " + by("(lower(name))", "(name(5))", "(lower(name)) WHERE size > 1"),
		},
		{name: "other-unique", keys: primary + ", UNIQUE (shop)" + by("", "", " ON CONFLICT REPLACE"), cause: duplicate},
		{name: "later-unique", keys: primary, later: "CREATE UNIQUE INDEX $T_i ON $T (shop)", cause: duplicate},
		{
			name: "partial-key", id: "VARCHAR(9)", ids: []any{"abc", "abd", "x"}, cause: otherKey,
			after: "CREATE UNIQUE INDEX $T_i ON $T " + by("(id) WHERE shop > 0", "(id(2))", "(id) WHERE shop > 0"),
		},
		{
			name: "collation", keys: primary, ids: similar, matching: "collation", cause: "collation",
			id:     by("citext", "VARCHAR(9)", "TEXT COLLATE NOCASE"),
			before: by("SELECT pg_advisory_xact_lock(1); CREATE EXTENSION IF NOT EXISTS citext", "", ""),
		},
		{
			name: "collation-exact", keys: primary, ids: similar, cause: "collation",
			id:     by("citext", "VARCHAR(9)", "TEXT COLLATE NOCASE"),
			before: by("SELECT pg_advisory_xact_lock(1); CREATE EXTENSION IF NOT EXISTS citext", "", ""),
		},
		{
			name: "padding", keys: primary, ids: similar, cause: by("", "collation", "collation"),
			id: by("VARCHAR(9)", "VARCHAR(9) COLLATE utf8mb4_bin", "TEXT COLLATE RTRIM"),
		},
		{name: "text-key", keys: primary, id: "VARCHAR(9)", ids: []any{"a", "B", "ü", "d "}},
		{name: "created", after: "DROP TABLE $T", ids: similar},
		{name: "identity", keys: primary, id: by("INT GENERATED ALWAYS AS IDENTITY", "INT AUTO_INCREMENT", "INTEGER")},
		{name: "generated", keys: primary, size: "INT GENERATED ALWAYS AS (length(name)) STORED"},
		{
			name: "other-formula", keys: primary, cause: "generated column",
			size: "INT GENERATED ALWAYS AS (shop + 9) STORED",
		},
		{name: "update", keys: primary, mode: "update", cause: "found no row"},
	}
}

// statements returns what creates the table.
func (t target) statements() []string {
	columns := []string{"id " + cmp.Or(t.id, "INT"), "shop INT", "name VARCHAR(9)", "size " + cmp.Or(t.size, "INT")}
	return []string{t.before, "CREATE TABLE $T (" + strings.Join(columns, ", ") + t.keys + ")", t.after}
}
