package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"

	"github.com/klamm/klamm/internal/connector/debezium"
)

// coverage says what the publication sends of each table. Reading it takes no lock on a table, so it never waits for DDL.
type coverage struct {
	*server
	// publication is zero if it does not exist.
	publication publicationRow
	tables      []*member
	byOID       map[uint32]*member
	// labels has the values of the enums by type, and end is where the log ended after the catalog was read.
	labels map[uint32][]enumLabel
	end    pglogrepl.LSN
}

// publicationRow is a publication in the catalog.
type publicationRow struct {
	// Version changes with the options, the name and the owner.
	OID, Version, Owner              uint32
	All, ViaRoot, Generated          bool
	Insert, Update, Delete, Truncate bool
	Comment                          string
}

// member is a table, as far as the publication is concerned.
type member struct {
	OID                   uint32
	Schema, Table         string
	Partitioned, Unlogged bool
	// HasChildren is set if other tables inherit from it, and are no partitions.
	HasChildren bool
	// Version changes with the name, the schema and the owner. Renamed is set if it has since the table was created.
	Version, Owner uint32
	Renamed        bool
	// SchemaChanged is set if its schema has got another name, owner or rights since then.
	SchemaChanged bool
	// A partition has a Parent, and a Link that changes each time it is attached. Attached is set unless it was created there.
	Parent, Link uint32
	Attached     bool
	// Keyed is set for a primary key or an index as the replica identity, and Identified for any replica identity.
	Keyed, Identified bool
	layout
	// Altered is set if a column has changed since the table was created.
	Altered bool
	// Types has the OIDs of the user-defined types that its columns use.
	Types []uint32
	// ColumnNumbers and ColumnNames are in the same order. These and the next two fields are for its shape.
	ColumnNumbers []int16
	ColumnNames   []uint32
	KeyNumbers    uint32
	HidesKey      bool
	// Entry and SchemaEntry are the OIDs of the publication's entries for the table and for its schema, or 0.
	Entry, SchemaEntry uint32
	// Filtered is set if the entry has a row filter, and Omitted has the columns that its column list lacks.
	Filtered bool
	Omitted  []string
}

func (m *member) name() debezium.TableName {
	return debezium.TableName{Schema: m.Schema, Table: m.Table}
}

// route is one way in which the publication includes a table.
type route struct {
	// id changes if the route is interrupted and restored. It is never 0.
	id uint32
	// original is set if the route is as old as the table.
	original bool
}

func (s *server) readCoverage(ctx context.Context) (*coverage, error) {
	c := &coverage{server: s, byOID: map[uint32]*member{}}
	found, err := query[publicationRow](ctx, s.conn, "the publication", `
		SELECT oid, xmin, pubowner, puballtables, pubviaroot, coalesce(to_jsonb(p)->>'pubgencols' = 's', false),
			pubinsert, pubupdate, pubdelete, pubtruncate, coalesce(obj_description(oid, 'pg_publication'), '')
		FROM pg_publication p WHERE pubname = $1`, s.Config.String(keyPublication))
	if err != nil {
		return nil, err
	}
	c.publication.ViaRoot = s.Config.Bool(keyViaRoot)
	if len(found) > 0 {
		c.publication = found[0]
	}

	since15 := `0::oid, false, '{}'::name[]`
	if s.version >= 15_00_00 {
		since15 = `coalesce((SELECT oid FROM pg_publication_namespace WHERE pnpubid = $1 AND pnnspid = n.oid), 0), e.prqual IS NOT NULL,
			ARRAY(SELECT attname FROM pg_attribute WHERE e.prattrs IS NOT NULL AND attrelid = c.oid AND attnum > 0
				AND NOT attisdropped AND attgenerated = '' AND attnum <> ALL (e.prattrs::int2[]))`
	}

	// Nothing ever updates the catalog's row for a system column, so it shows which command has created the table. RENAME updates
	// the table's row type, and ATTACH PARTITION updates all its columns.
	tables, err := query[member](ctx, s.conn, "the publication's tables", `
		SELECT c.oid, n.nspname, c.relname, c.relkind = 'p', c.relpersistence = 'u',
			c.relkind = 'r' AND c.relhassubclass AND EXISTS (SELECT FROM pg_inherits WHERE inhparent = c.oid),
			t.xmin, c.relowner, NOT (t.xmin = birth.xmin AND t.cmin = birth.cmin), age(n.xmin) BETWEEN 0 AND age(birth.xmin) - 1,
			coalesce(i.inhparent, 0), coalesce(i.xmin, '0'),
			c.relispartition AND NOT EXISTS (SELECT FROM pg_attribute a
				WHERE a.attrelid = c.oid AND a.attnum > 0 AND a.xmin = birth.xmin AND a.cmin = birth.cmin),
			k.indexrelid IS NOT NULL,
			c.relreplident = 'f' OR EXISTS (SELECT FROM pg_index x WHERE x.indrelid = c.oid AND `+isIdentity("c", "x")+`),
			c.relfilenode, layout.*,
			coalesce(e.oid, 0), `+since15+`
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_type t ON t.oid = c.reltype
			JOIN pg_attribute birth ON birth.attrelid = c.oid AND birth.attnum = -1
			LEFT JOIN LATERAL (SELECT * FROM pg_index WHERE indrelid = c.oid AND (indisprimary OR indisreplident)
				ORDER BY indisprimary DESC LIMIT 1) k ON true
			CROSS JOIN LATERAL (`+layoutQuery()+`) layout
			LEFT JOIN pg_inherits i ON c.relispartition AND i.inhrelid = c.oid
			LEFT JOIN pg_publication_rel e ON e.prrelid = c.oid AND e.prpubid = $1
		WHERE c.relkind IN ('r', 'p') AND n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'
		ORDER BY c.oid`, c.publication.OID)
	if err != nil {
		return nil, err
	}
	for i := range tables {
		c.tables = append(c.tables, &tables[i])
		c.byOID[tables[i].OID] = &tables[i]
	}

	if c.labels, err = s.readEnumLabels(ctx); err != nil {
		return nil, err
	}
	err = s.conn.QueryRow(ctx,
		"SELECT (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END)::text").Scan(&c.end)
	return c, wrap("read the end of the log", err)
}

// labelsOf returns the values of the enums in a table's columns.
func (c *coverage) labelsOf(m *member) (labels []enumLabel) {
	for _, oid := range m.Types {
		labels = append(labels, c.labels[oid]...)
	}
	return labels
}

// isIdentity returns the condition that an index is the replica identity of a table.
func isIdentity(table, index string) string {
	return fmt.Sprintf("%[2]s.indimmediate AND (%[1]s.relreplident = 'd' AND %[2]s.indisprimary OR "+
		"%[1]s.relreplident = 'i' AND %[2]s.indisreplident)", table, index)
}

// hasTopic reports whether the log names changes by this table, and the filters let them pass.
func (c *coverage) hasTopic(m *member) bool {
	if c.publication.ViaRoot {
		return m.Parent == 0 && c.events.Captures(m.name())
	}
	return !m.Partitioned && c.events.Captures(m.name())
}

// isLogged reports whether a table has a topic that the log keeps current.
func (c *coverage) isLogged(m *member) bool { return c.hasTopic(m) && len(c.routes(m)) > 0 }

// ancestry returns a table, its parent, and so on up to the root.
func (c *coverage) ancestry(m *member) (chain []*member) {
	for ; m != nil; m = c.byOID[m.Parent] {
		chain = append(chain, m)
	}
	return chain
}

func (c *coverage) root(m *member) *member {
	chain := c.ancestry(m)
	return chain[len(chain)-1]
}

// routes has the most durable route first. It is empty if the table is not published.
func (c *coverage) routes(m *member) (routes []route) {
	if m.Unlogged {
		return nil
	}

	var links uint32
	attached := false
	for _, ancestor := range c.ancestry(m) {
		entries := []uint32{ancestor.Entry, ancestor.SchemaEntry}
		if c.publication.All {
			entries = []uint32{c.publication.OID}
		}
		for _, entry := range entries {
			if entry != 0 {
				routes = append(routes, route{id: max(1, entry+links), original: entry < m.OID && !attached})
			}
		}

		links = 31*links + ancestor.Link
		attached = attached || ancestor.Attached
	}
	return routes
}

// omission is something that the log leaves out for as long as it lasts.
type omission struct {
	// problem also has the remedy.
	problem string
	// tables names what is affected.
	tables string
	// tolerated is set if the configuration suggests that the user wants it.
	tolerated bool
}

// omissions lists what the log lacks of the captured tables. It ignores those in adding, which are about to be published.
func (c *coverage) omissions(adding []relation) []omission {
	added := map[uint32]bool{}
	for _, r := range adding {
		added[r.OID] = true
	}

	var unlogged, missing, missingSignals, filtered, columns []string
	for _, m := range c.tables {
		name := m.name().String()
		switch {
		case m.Unlogged && (c.hasTopic(m) || c.hasTopic(c.root(m))):
			unlogged = append(unlogged, name)
		case !c.hasTopic(m) || added[m.OID]:
		case len(c.routes(m)) == 0 && slices.Contains(debezium.SignalTables(c.Config), m.name()):
			missingSignals = append(missingSignals, name)
		case len(c.routes(m)) == 0:
			missing = append(missing, name)
		case m.Filtered && m.SchemaEntry == 0:
			filtered = append(filtered, name)
		}

		for _, column := range m.Omitted {
			if c.hasTopic(m) && c.events.CapturesColumn(m.name(), column) {
				columns = append(columns, name+"."+column)
			}
		}
	}

	if c.publication.OID == 0 && c.Config.String(keyAutocreate) == "no_tables" {
		missing = nil // the user adds them once it exists
	}

	// Without a list of tables, a publication that the user maintains is the list.
	unlisted := c.Config.String(keyTables) == "" || c.Config.String(keyAutocreate) == "no_tables"
	const lacks = "the publication lacks %s; add it with ALTER PUBLICATION, or exclude it"

	var found []omission
	report := func(format string, names []string, tolerated bool) {
		if len(names) > 0 {
			found = append(found, omission{problem: fmt.Sprintf(format, list(names)), tables: list(names), tolerated: tolerated})
		}
	}
	report("the log has no changes of the unlogged table %s; run ALTER TABLE with SET LOGGED, or exclude it", unlogged, unlisted)
	report(lacks, missing, unlisted)
	report(lacks, missingSignals, false)
	report("the publication has a row filter for %s; remove it", filtered, false)
	report("the publication's column list lacks %s; add it there or to column.exclude.list", columns, false)
	report("the publication does not publish %s; change its option publish, or add to skipped.operations", c.unpublishedOps(), false)
	report("the log names changes by their partition, and no partition of %s passes the filters; "+
		"include the partitions, or use a publication with "+keyViaRoot+"=true", c.rootsWithoutParts(), false)
	report("the publication names changes by their root table, which the filters lack for the partition %s; "+
		"include the root table, or use a publication with "+keyViaRoot+"=false", c.partsWithoutRoot(), false)
	return found
}

// unpublishedOps leaves truncations out, because the catalog shows when there has been one.
func (c *coverage) unpublishedOps() (ops []string) {
	p := c.publication
	for i, op := range []debezium.Op{debezium.Create, debezium.Update, debezium.Delete} {
		published := []bool{p.Insert, p.Update, p.Delete}[i]
		if p.OID != 0 && !published && !c.events.Skips(op) {
			ops = append(ops, fmt.Sprintf("%s (%s)", strings.Fields("insert update delete")[i], op))
		}
	}
	return ops
}

// rootsWithoutParts returns the partitioned tables that the user has listed in vain.
func (c *coverage) rootsWithoutParts() (names []string) {
	if c.publication.ViaRoot || c.Config.String(keyTables) == "" {
		return nil
	}

	captured := map[*member]bool{} // has the tables with partitions
	for _, m := range c.tables {
		if !m.Partitioned {
			for _, ancestor := range c.ancestry(m)[1:] {
				captured[ancestor] = captured[ancestor] || c.hasTopic(m)
			}
		}
	}

	for _, m := range c.tables {
		if some, hasParts := captured[m]; hasParts && !some && c.events.Captures(m.name()) {
			names = append(names, m.name().String())
		}
	}
	return names
}

// partsWithoutRoot returns the partitions that the user has listed in vain.
func (c *coverage) partsWithoutRoot() (names []string) {
	if !c.publication.ViaRoot || c.Config.String(keyTables) == "" {
		return nil
	}

	for _, m := range c.tables {
		if m.Parent != 0 && c.events.Captures(m.name()) && !c.hasTopic(c.root(m)) {
			names = append(names, m.name().String())
		}
	}
	return names
}

// unwritable returns the published tables on which PostgreSQL refuses UPDATE and DELETE, for lack of a replica identity.
func (c *coverage) unwritable() (names []string) {
	for _, m := range c.tables {
		if !m.Partitioned && !m.Identified && (c.publication.Update || c.publication.Delete) && len(c.routes(m)) > 0 {
			names = append(names, m.name().String())
		}
	}
	return names
}
