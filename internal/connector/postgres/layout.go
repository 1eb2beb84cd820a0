package postgres

import (
	"context"
	"slices"
	"strconv"
)

// layout shows whether DDL has given a table's rows other values, which the log then lacks. Most fields are checksums.
type layout struct {
	// File changes when the table is rewritten, and Columns with each change of a column's definition.
	File, Columns uint32
	// Numbers stands for the numbers of the columns, Names for their names, and Pairs for which has which.
	Numbers, Names, Pairs uint32
	// KeyIndex is the OID of the key's index. KeyColumns is like Columns for the key. KeyBytes is the size of a key that
	// has only integers, or else 0.
	KeyIndex, KeyColumns uint32
	KeyBytes             int16
	// Filled is the number of the last column that was added with a constant for the old rows, or 0.
	Filled int16
}

// layoutQuery returns the fields of a layout after File, for the table c whose key has the index k. It also says whether a column
// has changed since the table's birth, lists the columns' types, and returns what a shape needs.
func layoutQuery() string {
	sum := func(value, condition string) string {
		return "coalesce(sum(hashtext(" + value + ")) FILTER (WHERE " + condition + ") & 2147483647, 0)"
	}
	const version, inKey = "attnum || ' ' || xmin", "attnum = ANY ((k.indkey::int2[])[0:k.indnkeyatts - 1])"

	return `SELECT ` + sum(version, "true") + `,
			` + sum("attnum::text", "true") + `, ` + sum("attname", "true") + `, ` + sum("attnum || ' ' || attname", "true") + `,
			coalesce(k.indexrelid, 0), ` + sum(version, inKey) + `,
			CASE WHEN bool_and(atttypid = ANY ('{int2,int4,int8}'::regtype[])) FILTER (WHERE ` + inKey + `)
				THEN sum(attlen) FILTER (WHERE ` + inKey + `) ELSE 0 END,
			coalesce(max(attnum) FILTER (WHERE atthasmissing), 0::int2),
			coalesce(bool_or(NOT (xmin = birth.xmin AND cmin = birth.cmin)), false),
			array_agg(DISTINCT atttypid) FILTER (WHERE atttypid >= ` + firstUserOID + `),
			array_agg(attnum ORDER BY attnum), array_agg((hashtext(attname) & 2147483647 | 1)::oid ORDER BY attnum),
			` + sum("attnum::text", inKey) + `,
			coalesce(bool_or(NOT ` + logsOldValue("c", "pg_attribute") + `)
				FILTER (WHERE c.relreplident IN ('i', 'n') AND ` + inKey + `), false)
		FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped`
}

// truncatedFile is the File of a partition after the log has shown a TRUNCATE of its root, which explains any new file.
const truncatedFile = 0

// firstUserOID is above the OIDs of all built-in objects.
const firstUserOID = "16384"

// rewritten reports whether a rewrite may have changed the table's values since an older layout. VACUUM FULL keeps them. The
// catalog does not show a USING clause, so a wider integer counts too.
func (l layout) rewritten(old layout) bool {
	return l.File != old.File && l.Columns != old.Columns
}

// rekeyed reports whether a rewrite may have changed the values of the key.
func (l layout) rekeyed(old layout) bool {
	return l.rewritten(old) && old.KeyIndex != 0 && l.KeyIndex != old.KeyIndex && l.KeyColumns != old.KeyColumns
}

// renamed reports whether a name now stands for another column: by a rename, or because a column was dropped and added again.
func (l layout) renamed(old layout) bool {
	return l.Pairs != old.Pairs && (l.Numbers == old.Numbers || l.Names == old.Names)
}

// enumLabel is a value of an enum. Type is the enum, or a domain or an array that is built on it.
type enumLabel struct {
	Type, OID uint32
	Label     string
}

func (s *server) readEnumLabels(ctx context.Context) (map[uint32][]enumLabel, error) {
	labels, err := query[enumLabel](ctx, s.conn, "the enums", `
		WITH RECURSIVE uses (oid, enum) AS (SELECT enumtypid, enumtypid FROM pg_enum
			UNION SELECT t.oid, enum FROM uses JOIN pg_type t ON uses.oid = greatest(t.typbasetype, t.typelem))
		SELECT uses.oid, e.oid, e.enumlabel FROM uses JOIN pg_enum e ON e.enumtypid = enum ORDER BY 1, 2`)

	byType := map[uint32][]enumLabel{}
	for _, l := range labels {
		byType[l.Type] = append(byType[l.Type], l)
	}
	return byType, err
}

// labeling shows whether a value of a table's enums has been renamed. Rows hold its OID, so they all change with it.
type labeling struct {
	// OIDs and Labels are checksums of the values up to the OID Last, after which come those that are added later.
	Last, OIDs, Labels uint32
}

func newLabeling(labels []enumLabel) (l labeling) {
	for _, label := range labels {
		l.Last = max(l.Last, label.OID)
		l.OIDs += label.OID
		l.Labels += checksum(strconv.Itoa(int(label.OID)), label.Label)
	}
	return l
}

// renamedIn reports whether the present labels give one of the older values another text.
func (l labeling) renamedIn(labels []enumLabel) bool {
	now := newLabeling(slices.DeleteFunc(slices.Clone(labels), func(label enumLabel) bool { return label.OID > l.Last }))
	return now.OIDs == l.OIDs && now.Labels != l.Labels
}
