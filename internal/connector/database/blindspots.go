package database

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const onReplica = "a replica does not show the open transactions of its primary; connect to the primary"

func onAnotherServer(table string) string {
	return "the rows of " + table + " are on another server; connect to that one"
}

// postgresOrigins describes where the rows of a statement come from, which this transaction has just run. The server
// has locked all that the statement names, also behind views, so no SQL has to be parsed. Every user may read all this.
//
//   - tables adds partitions, and the sources of materialized views, which the statement has not locked.
//   - targets adds parents, because a subscription may write a partition through one.
//   - If the statement has read no table, a function supplies the rows, and may read any subscribed table.
//   - A query may join tables whose sequences do not matter, so one without a cache excuses the others. $1 is set for
//     a query, and $2 is the text of the statement.
const postgresOrigins = `WITH RECURSIVE tables AS (
		SELECT relation AS oid FROM pg_locks JOIN pg_class c ON c.oid = relation
			WHERE pid = pg_backend_pid() AND relkind IN ('r', 'p', 'v', 'm', 'f') AND relnamespace <> 'pg_catalog'::regnamespace
		UNION SELECT next FROM tables, LATERAL (
			SELECT inhrelid FROM pg_inherits WHERE inhparent = tables.oid
			UNION ALL SELECT refobjid FROM pg_rewrite r JOIN pg_depend ON objid = r.oid AND classid = 'pg_rewrite'::regclass
				WHERE ev_class = tables.oid AND ev_type = '1' AND refclassid = 'pg_class'::regclass) n (next)
	), targets AS (
		SELECT oid FROM tables
		UNION SELECT inhparent FROM pg_inherits JOIN targets ON inhrelid = targets.oid
			JOIN pg_class c ON c.oid = inhrelid WHERE relispartition
	), relations AS (
		SELECT oid, relkind FROM pg_class WHERE oid IN (SELECT oid FROM tables)
	), sequences AS (
		SELECT seqrelid, seqcache FROM pg_sequence WHERE seqrelid IN (
			SELECT objid FROM pg_depend JOIN tables ON refobjid = tables.oid WHERE refclassid = 'pg_class'::regclass
			UNION SELECT refobjid FROM pg_depend JOIN pg_attrdef d ON objid = d.oid JOIN tables ON adrelid = tables.oid
				WHERE classid = 'pg_attrdef'::regclass)
	)
	SELECT pg_is_in_recovery(),
		(SELECT min(srrelid::regclass::text) FROM pg_subscription_rel WHERE srrelid IN (SELECT oid FROM targets)
			OR NOT EXISTS (SELECT FROM relations WHERE relkind IN ('r', 'p', 'f'))),
		(SELECT min(oid::regclass::text) FROM relations WHERE relkind = 'f'),
		$2 ~* '\mdblink\s*\(' OR EXISTS (
			SELECT FROM relations WHERE relkind IN ('v', 'm') AND pg_get_viewdef(oid) ~* '\mdblink\s*\('),
		(SELECT min(seqrelid::regclass::text) FROM sequences WHERE seqcache > 1 AND NOT (
			($1 OR EXISTS (SELECT FROM relations WHERE relkind IN ('v', 'm'))) AND EXISTS (SELECT FROM sequences WHERE seqcache = 1)))`

func postgresBlindSpot(ctx context.Context, db *DB, scope Scope) (string, error) {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return "", err
	}
	defer func() { _ = tx.Rollback() }() // it has only read

	if _, err := tx.ExecContext(ctx, "SELECT 1 FROM "+scope.From+" WHERE 1 = 0"); err != nil {
		return "", err
	}

	var isReplica, isLinked bool
	var subscribed, foreign, cached sql.NullString
	row := tx.QueryRowContext(ctx, postgresOrigins, scope.Table.Name == "", scope.From)
	err = row.Scan(&isReplica, &subscribed, &foreign, &isLinked, &cached)

	switch {
	case isReplica:
		return onReplica, nil
	case isLinked:
		return onAnotherServer("dblink"), nil
	case subscribed.Valid:
		return "the rows of " + subscribed.String + " come from a subscription, which does not show the open transactions of " +
			"its publisher; connect to the publisher, or drop the subscription if it is no longer used", nil
	case foreign.Valid:
		return onAnotherServer(foreign.String), nil
	case cached.Valid && !scope.ByTime:
		return "sessions take the numbers of " + cached.String + " in advance; run ALTER SEQUENCE with CACHE 1", nil
	}
	return "", err
}

func mysqlBlindSpot(ctx context.Context, db *DB, scope Scope) (string, error) {
	if reason, err := mysqlReplication(ctx, db); reason != "" || err != nil {
		return reason, err
	}

	return mysqlOtherEngine(ctx, db, scope)
}

func mysqlReplication(ctx context.Context, db *DB) (string, error) {
	const query = `SELECT CONCAT(@@read_only) NOT IN ('0', 'OFF') OR @@innodb_read_only,
			COALESCE(MAX(info LIKE 'Group replication%'), 0),
			COALESCE(MAX(CONCAT_WS(' ', command, state) REGEXP '[Ss]lave|[Rr]eplica|wsrep'), 0),
			COALESCE(MAX(state REGEXP 'source|master'), 0)
		FROM information_schema.processlist WHERE user = 'system user'`

	var isReadOnly, isInGroup, applies, hasSource bool
	if err := db.QueryRowContext(ctx, query).Scan(&isReadOnly, &isInGroup, &applies, &hasSource); err != nil {
		return "", err
	}

	// With Group Replication, the primary has the applier threads of a replica too.
	if isReadOnly || hasSource || applies && !isInGroup {
		return onReplica, nil
	}
	if !isInGroup {
		return "", nil
	}

	var isOnlyPrimary bool
	err := db.QueryRowContext(ctx, "SELECT @@group_replication_single_primary_mode").Scan(&isOnlyPrimary)
	if err != nil || isOnlyPrimary {
		return "", err
	}
	return "a member of a group does not show the open transactions of other primaries; " +
		"write the table only through this one", nil
}

// mysqlRelation is a view, or a table whose transactions InnoDB does not list.
type mysqlRelation struct {
	Table
	engine     string // of a table
	definition string // of a view, if the user may see it
	isDefault  bool   // it is in the session's database
}

// mysqlOtherEngine looks for a table that is on another server, or has transactions outside InnoDB. The server does not
// say which tables a statement reads, so this looks for their names in the query and in the views that it names.
func mysqlOtherEngine(ctx context.Context, db *DB, scope Scope) (string, error) {
	// Most servers have no such engine, and need not list their tables.
	const engines = `SELECT engine FROM information_schema.engines WHERE support IN ('YES', 'DEFAULT') AND engine <> 'InnoDB'
		AND (transactions = 'YES' AND engine <> 'SEQUENCE' OR engine IN ('FEDERATED', 'CONNECT'))`

	var hasOther bool
	if err := db.QueryRowContext(ctx, "SELECT EXISTS ("+engines+")").Scan(&hasOther); err != nil || !hasOther {
		return "", err
	}

	const query = `SELECT table_schema, table_name, engine, '', table_schema <=> DATABASE() FROM information_schema.tables
			WHERE engine IN (` + engines + `)
		UNION ALL SELECT table_schema, table_name, '', COALESCE(view_definition, ''), table_schema <=> DATABASE()
			FROM information_schema.views WHERE table_schema <> 'sys'`

	var relations []mysqlRelation
	err := db.each(ctx, query, nil, func(rows *sql.Rows) error {
		var r mysqlRelation
		err := rows.Scan(&r.Schema, &r.Name, &r.engine, &r.definition, &r.isDefault)
		relations = append(relations, r)
		return err
	})

	for texts := []string{scope.From}; len(texts) > 0 && err == nil; {
		found := slices.IndexFunc(relations, func(r mysqlRelation) bool { return r.isNamedIn(texts[0]) })
		if found < 0 {
			texts = texts[1:]
			continue
		}

		r := relations[found]
		if r.engine != "" {
			return fmt.Sprintf("the server does not show the open transactions of %s, which has the engine %s; "+
				"read a table of InnoDB, on the server that has the rows", r.Table, r.engine), nil
		}
		texts = append(texts, r.definition)
		relations = slices.Delete(relations, found, found+1)
	}

	return "", err
}

// isNamedIn reports whether SQL has the relation's name where a table can stand.
func (r mysqlRelation) isNamedIn(text string) bool {
	schema := regexp.QuoteMeta(r.Schema) + `\s*\.\s*`
	if r.isDefault {
		schema = "(?:" + schema + ")?"
	}

	name := `(?is)(?:^|\bfrom[\s(]|join[\s(]|\bfrom\b.*,)[\s(]*` + schema + regexp.QuoteMeta(r.Name) + `(?:$|[\s,)])`
	matched, _ := regexp.MatchString(name, strings.ReplaceAll(text, "`", " ")) // a name that is not UTF-8 is in no query
	return matched
}
