package postgres

import (
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/jackc/pglogrepl"

	"github.com/klamm/klamm/internal/connector/debezium"
)

// drift is what has happened to the publication and the captured tables since a baseline.
type drift struct {
	*coverage
	// next is the baseline for the present.
	next *baseline
	// losses are the reasons why topics may be wrong in a way that a snapshot cannot repair, such as by a missed delete.
	losses []notice
	// replaced is set if the publication is gone, or is another of the same name.
	replaced bool
	// incomplete has the tables whose topics may lack rows.
	incomplete []incomplete
	// rekeyed are losses only if the table has rows.
	rekeyed []notice
	// doubted has the partitions that have lost their rows, unless the log has a TRUNCATE of their root.
	doubted []incomplete
	// remarks are about what the user's settings leave out, and about what changes no row.
	remarks []notice

	before map[trackedKey]tracked
	shapes shapes // of the baseline
	// known has the tables and partitions of the baseline by their OIDs, and since their field Since by their names.
	known map[uint32]tracked
	since map[uint64]pglogrepl.LSN
}

// notice is something to tell the user about a table, or about all if the table is nil.
type notice struct {
	table  *member
	reason string
	// position identifies a loss; see connect.Loss.
	position string
}

// incomplete is a table with rows that were never in the log under its name.
type incomplete struct {
	*member
	// part is the partition that has the rows, or nil for the whole table.
	part *member
}

// compare finds the drift since a baseline, which may be nil.
func (c *coverage) compare(old *baseline) *drift {
	d := &drift{
		coverage: c,
		next:     &baseline{baselineHeader: c.header(), shapes: shapes{}},
		before:   map[trackedKey]tracked{},
		known:    map[uint32]tracked{},
		since:    map[uint64]pglogrepl.LSN{},
	}
	if old == nil || old.Name != d.next.Name {
		old = &baseline{}
	}
	d.shapes = old.shapes
	for _, t := range old.tables {
		d.before[t.trackedKey] = t
		d.known[t.OID] = t
		if t.Part == 0 {
			d.since[t.Name] = t.Since
		}
	}

	sameFilters := old.Filters == d.next.Filters
	all := d.comparePublication(old)
	roots := map[uint64]*member{} // the tables that were there before, and are intact
	for _, m := range c.tables {
		_, known := d.before[trackedKey{Name: nameKey(m)}]
		if c.isLogged(m) && !known && !sameFilters && old.Filters != 0 && c.wantsRows(m) { // the user has added it
			d.incomplete = append(d.incomplete, incomplete{member: m})
		}

		if c.hasTopic(m) && d.compareTable(m, sameFilters, all) {
			roots[nameKey(m)] = m
		}
	}

	for _, m := range c.tables {
		if root := c.root(m); c.publication.ViaRoot && root != m && !m.Partitioned && c.hasTopic(root) {
			d.comparePart(m, root, roots[nameKey(root)] != nil)
		}
	}

	var dropped []tracked
	for _, t := range old.tables {
		_, left := d.before[t.trackedKey]
		m := c.byOID[t.OID]
		switch root := roots[t.Name]; {
		case !left:
		case root != nil:
			d.lose(root, "a partition of %s was detached or dropped, and the log has no deletes for its rows")
		case t.Part != 0 || !sameFilters:
		case m == nil:
			dropped = append(dropped, t)
		default:
			if !t.Gone && nameKey(m) != t.Name {
				d.remark(m, "a captured table or its schema was renamed to %s, so the topic of its old name gets no more changes")
			}
			t.Gone = true
			d.next.tables = append(d.next.tables, t)
		}
	}
	d.next.tables = append(d.next.tables, dropped[:min(len(dropped), maxVanished)]...)
	return d
}

func (c *coverage) header() baselineHeader {
	var filters []any
	for _, key := range []string{keyTables, keyExcludedTables, keySchemas, keyExcludedSchemas, debezium.KeySignalTable} {
		filters = append(filters, c.Config.String(key))
	}

	return baselineHeader{
		Name:    checksum(c.Config.String(keyPublication)),
		Filters: checksum(filters...),
		OID:     c.publication.OID,
		Version: c.publication.Version,
		Owner:   c.publication.Owner,
	}
}

// comparePublication reports whether all tables may have lost changes.
func (d *drift) comparePublication(old *baseline) bool {
	name := quote(d.Config.String(keyPublication))
	position := fmt.Sprintf("version %d of the publication %s", old.Version, name)
	switch {
	case old.OID == 0:
		return false
	case old.OID != d.next.OID:
		d.replaced = true
		d.losses = append(d.losses, notice{reason: "the publication " + name + " was dropped or replaced", position: position})
	case old.Version != d.next.Version && old.Owner == d.next.Owner:
		d.losses = append(d.losses,
			notice{reason: "the options of the publication " + name + " were changed", position: position})
	default:
		return false
	}
	return true
}

// compareTable reports whether the table was captured before, and has lost nothing.
func (d *drift) compareTable(m *member, sameFilters, allLost bool) (intact bool) {
	routes := d.routes(m)
	now := tracked{trackedKey: trackedKey{Name: nameKey(m)}, OID: m.OID, Version: m.Version, Owner: m.Owner}
	if len(routes) > 0 {
		now.Route = routes[0].id
	}
	old, known := d.track(now, m)
	d.next.shapes[m.OID] = m.shapeAfter(d.shapes[m.OID])

	switch {
	case allLost:
		d.incomplete = append(d.incomplete, incomplete{member: m})
	case !known && !sameFilters, old.Route == 0 && now.Route == 0:
	case !known && d.isOriginal(m, routes):
		d.compareWithBirth(incomplete{member: m}, m)
	case !known, old.Route == 0:
		d.incomplete = append(d.incomplete, incomplete{member: m})
	case old.OID != m.OID:
		d.lose(m, "the table %s was replaced by another, through a rename or a drop")
	case old.Version != m.Version && old.Owner == m.Owner:
		d.lose(m, "the table %s was renamed and renamed back")
	case old.Strayed:
		d.lose(m, "the table %s was changed while it or its schema had another name")
	case m.Unlogged:
		d.lose(m, "the table %s was made unlogged")
	case !slices.ContainsFunc(routes, func(r route) bool { return r.id == old.Route }):
		d.lose(m, "the table %s has left the publication, at least for a time, or its row filter or column list has changed")
	default:
		d.compareLayout(old, incomplete{member: m}, m)
		d.compareKey(m)
		return true
	}
	return false
}

// isOriginal reports whether the log has all rows of a new table, under a name that passes the filters.
func (d *drift) isOriginal(m *member, routes []route) bool {
	hasFilters := slices.ContainsFunc([]string{keyTables, keyExcludedTables, keySchemas, keyExcludedSchemas},
		func(key string) bool { return d.Config.String(key) != "" })
	if _, known := d.known[m.OID]; known || (m.Renamed || m.SchemaChanged) && hasFilters {
		return false
	}

	adopted := func(part *member) bool { return part.Attached && d.root(part) == m }
	if m.Partitioned && slices.ContainsFunc(d.tables, adopted) {
		return false
	}

	return slices.ContainsFunc(routes, func(r route) bool { return r.original })
}

// comparePart looks at a partition that is published through its root.
func (d *drift) comparePart(m, root *member, rootIntact bool) {
	now := tracked{trackedKey: trackedKey{Name: nameKey(root), Part: m.OID}, OID: m.OID}
	attached := false
	for _, ancestor := range d.ancestry(m) {
		now.Route = 31*now.Route + ancestor.Link
		attached = attached || ancestor.Attached
	}
	if m.Unlogged {
		now.Route = 0
	}

	switch old, known := d.track(now, m); {
	case !rootIntact:
	case !known && attached:
		d.incomplete = append(d.incomplete, incomplete{member: root, part: m})
	case !known:
		d.compareWithBirth(incomplete{member: root, part: m}, m)
	case old.Route != now.Route:
		d.lose(root, "a partition of %s was detached or unlogged, at least for a time")
	default:
		d.compareLayout(old, incomplete{member: root, part: m}, m)
	}
}

// compareLayout looks for DDL that has changed the rows of m.
func (d *drift) compareLayout(old tracked, table incomplete, m *member) {
	if m.rekeyed(old.Layout) || m.rewritten(old.Layout) && d.events.HasCustomKey(table.name()) {
		d.lose(table.member, "ALTER TABLE has rewritten the key of %s, and the log has no deletes for the old keys")
		return
	}

	if m.File != old.Layout.File && old.Layout.File != truncatedFile && !m.rewritten(old.Layout) {
		d.compareFile(table)
	}

	if m.rewritten(old.Layout) || old.Enums.renamedIn(d.labelsOf(m)) || m.Filled > old.Layout.Filled ||
		m.renamed(old.Layout) || d.movesName(m) {
		d.copyAgain(table)
	}
}

// mayBeTruncated is a format for a table's name.
const mayBeTruncated = "%s or a partition was truncated, or rewritten as by VACUUM FULL, and the log does not tell which"

// compareFile is for a table or a partition with a new file, which may have been truncated without a trace in the log.
func (d *drift) compareFile(table incomplete) {
	switch {
	case d.publication.Truncate && table.part == nil:
	case d.events.Skips(debezium.Truncate):
		d.remark(table.member, mayBeTruncated)
	case d.publication.Truncate:
		d.doubted = append(d.doubted, table)
	default:
		d.lose(table.member, mayBeTruncated)
	}
}

func (d *drift) movesName(m *member) bool {
	old, known := d.shapes[m.OID]
	return known && d.next.shapes[m.OID].movesName(old)
}

// compareKey looks for another key or replica identity. An identity that still has the key changes nothing in the topic.
func (d *drift) compareKey(m *member) {
	old, known := d.shapes[m.OID]
	switch {
	case !known || d.events.HasCustomKey(m.name()):
	case m.KeyNumbers != old.Key:
		d.rekeyed = append(d.rekeyed, d.newLoss(m, debezium.Rekeyed(m.name())))
	case m.HidesKey && !old.HidesKey:
		d.remark(m, "the replica identity of %s no longer has its key, so the log cannot show which row has changed; "+
			"set REPLICA IDENTITY DEFAULT or FULL")
	}
}

// compareWithBirth is compareLayout for a table that has been created since the baseline. Its first file is named by its OID.
func (d *drift) compareWithBirth(table incomplete, m *member) {
	if m.Altered && !m.Partitioned && m.File != m.OID || m.Filled > 0 {
		d.copyAgain(table)
	}
}

// wantsRows reports whether the user wants the rows of a table, and not only its changes.
func (c *coverage) wantsRows(m *member) bool {
	return c.wantsSnapshot() && c.events.Snapshots(m.name())
}

func (d *drift) copyAgain(table incomplete) {
	if d.wantsRows(table.member) {
		d.incomplete = append(d.incomplete, table)
	} else {
		d.remark(table.member, "DDL has given the rows of %s values that the log lacks; klamm connect snapshot copies them")
	}
}

// track adds a table to the next baseline, and takes it from the old one.
func (d *drift) track(now tracked, m *member) (old tracked, known bool) {
	old, known = d.before[now.trackedKey]
	delete(d.before, now.trackedKey)

	now.Layout = m.layout
	now.Enums = newLabeling(d.labelsOf(m))
	now.Since = d.end
	if known && old.OID == now.OID && !old.Strayed {
		now.Since = old.Since
	}

	d.next.tables = append(d.next.tables, now)
	return old, known
}

func (d *drift) lose(m *member, format string) {
	d.addLoss(d.newLoss(m, fmt.Sprintf(format, m.name())))
}

// newLoss takes its position from the baseline, because the catalog moves on while the task waits for an operator.
func (d *drift) newLoss(m *member, reason string) notice {
	position := fmt.Sprintf("%s with the OID %d", m.name(), m.OID)
	if since, isKnown := d.since[nameKey(m)]; isKnown {
		position = fmt.Sprintf("%s since %s", m.name(), since)
	}

	return notice{table: m, reason: reason, position: position}
}

// addLoss keeps one reason for each table. The table's next loss gets another position.
func (d *drift) addLoss(loss notice) {
	if slices.ContainsFunc(d.losses, func(other notice) bool { return other.table == loss.table }) {
		return
	}

	d.losses = append(d.losses, loss)
	d.incomplete = append(d.incomplete, incomplete{member: loss.table})
	d.next.find(trackedKey{Name: nameKey(loss.table)}).Since = d.end
}

func (d *drift) remark(m *member, format string) {
	d.remarks = append(d.remarks, notice{table: m, reason: fmt.Sprintf(format, m.name())})
}

func nameKey(m *member) uint64 { return hashName(m.name()) }

func hashName(name debezium.TableName) uint64 {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(name.Schema + "\x00" + name.Table))
	return hash.Sum64()
}
