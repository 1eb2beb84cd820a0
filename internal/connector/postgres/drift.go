package postgres

import (
	"fmt"
	"hash/fnv"
	"slices"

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
	// altered has the tables whose rows may have changed without events, which neither stops the task nor is repaired by a copy.
	altered []notice
	// emptied is like altered for tables that may have lost rows, which matters even if they have none now.
	emptied []notice
	// selected has the tables that the user has added to the filters.
	selected []*member

	before map[trackedKey]tracked
	shapes shapes // of the baseline
	// files has the file that each table of the baseline had, by its OID.
	files map[uint32]uint32
}

// notice is something to tell the user about a table, or about all if the table is nil.
type notice struct {
	table  *member
	reason string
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
		files:    map[uint32]uint32{},
	}
	if old == nil || old.Name != d.next.Name {
		old = &baseline{}
	}
	d.shapes = old.shapes
	for _, t := range old.tables {
		d.before[t.trackedKey] = t
		d.files[t.OID] = t.Layout.File
	}

	// A table that the user adds to the filters gets a snapshot only on request.
	sameFilters := old.Filters == d.next.Filters
	all := d.comparePublication(old)
	roots := map[uint64]*member{} // the tables that were there before, and are intact
	for _, m := range c.tables {
		_, known := d.before[trackedKey{Name: nameKey(m)}]
		if c.hasTopic(m) && !known && !sameFilters && old.Filters != 0 {
			d.selected = append(d.selected, m)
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
				d.warn(m, "a captured table or its schema was renamed to %s, so the topic of its old name gets no more changes")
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
	switch {
	case old.OID == 0:
		return false
	case old.OID != d.next.OID:
		d.replaced = true
		d.losses = append(d.losses, notice{reason: "the publication " + name + " was dropped or replaced"})
	case old.Version != d.next.Version && old.Owner == d.next.Owner:
		d.losses = append(d.losses, notice{reason: "the options of the publication " + name + " were changed"})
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
	case old.OID != m.OID && m.Renamed && old.Route == now.Route: // the log has followed both tables
		d.swap(m)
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
	if _, known := d.files[m.OID]; known || (m.Renamed || m.SchemaChanged) && hasFilters {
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

// compareLayout looks for DDL that has changed the rows of m. A new column with a constant default is routine, and costs the server
// nothing, so the user decides about a copy.
func (d *drift) compareLayout(old tracked, table incomplete, m *member) {
	const oldKeys = "; if it has changed keys, the old ones remain in the topic"
	switch {
	case m.rekeyed(old.Layout) && !m.widensKey(old.Layout):
		d.lose(table.member, "ALTER TABLE has rewritten the key of %s, and the log has no deletes for the old keys")
		return
	case m.rekeyed(old.Layout):
		d.warn(table.member, "ALTER TABLE has widened the key of %s"+oldKeys)
	case m.rewritten(old.Layout) && d.events.HasCustomKey(table.name()):
		d.warn(table.member, "ALTER TABLE has rewritten %s"+oldKeys)
	}

	if m.File != old.Layout.File && !m.rewritten(old.Layout) && d.hidesTruncate(table) {
		const reason = "%s was truncated, or rewritten as by VACUUM FULL, which the log does not tell; " +
			"after a TRUNCATE, the topic of %s keeps the old rows"
		d.emptied = append(d.emptied, notice{table.member, fmt.Sprintf(reason, m.name(), table.name())})
	}

	switch {
	case m.rewritten(old.Layout), old.Enums.renamedIn(d.labelsOf(m)):
		d.copyAgain(table)
	case m.Filled > old.Layout.Filled:
		d.warn(table.member, valuesChanged)
	case m.renamed(old.Layout), d.movesName(m):
		d.warn(table.member, "a column of %s was renamed or replaced, and the old rows get no events; "+
			"klamm connect snapshot copies them")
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
		d.altered = append(d.altered, notice{m, debezium.Rekeyed(m.name())})
	case m.HidesKey && !old.HidesKey:
		d.warn(m, "the replica identity of %s no longer has its key, so the log cannot show which row has changed; "+
			"set REPLICA IDENTITY DEFAULT or FULL")
	}
}

// hidesTruncate reports whether a table or a partition that has a new file may have been truncated without a trace in the log.
func (d *drift) hidesTruncate(table incomplete) bool {
	if !d.publication.Truncate || table.part == nil {
		return !d.publication.Truncate
	}

	// A TRUNCATE of the root gives an event, and a new file to each partition.
	untouched := func(m *member) bool { return !m.Partitioned && d.files[m.OID] == m.File && d.root(m) == table.member }
	return d.events.Skips(debezium.Truncate) || slices.ContainsFunc(d.tables, untouched)
}

// swap continues after a rename has put m in the place of a captured table.
func (d *drift) swap(m *member) {
	if d.mayCopy(m) {
		d.incomplete = append(d.incomplete, incomplete{member: m})
	}
	d.emptied = append(d.emptied, notice{m, debezium.Swapped(m.name(), d.mayCopy(m))})
}

// compareWithBirth is compareLayout for a table that has been created since the baseline. Its first file is named by its OID.
func (d *drift) compareWithBirth(table incomplete, m *member) {
	if m.Altered && !m.Partitioned && m.File != m.OID {
		d.copyAgain(table)
	} else if m.Filled > 0 {
		d.warn(table.member, valuesChanged)
	}
}

const valuesChanged = "DDL has given the rows of %s values that the log lacks; klamm connect snapshot copies them"

// mayCopy is false if a table has no key, or the user wants no old rows.
func (d *drift) mayCopy(m *member) bool {
	return m.Keyed && d.wantsSnapshot() && d.events.Snapshots(m.name())
}

// copyAgain warns if it may not copy the table.
func (d *drift) copyAgain(table incomplete) {
	if d.mayCopy(table.member) {
		d.incomplete = append(d.incomplete, table)
	} else {
		d.warn(table.member, valuesChanged)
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
	if loss := (notice{m, fmt.Sprintf(format, m.name())}); !slices.Contains(d.losses, loss) {
		d.losses = append(d.losses, loss)
		d.incomplete = append(d.incomplete, incomplete{member: m})
	}
}

func (d *drift) warn(m *member, format string) {
	d.altered = append(d.altered, notice{m, fmt.Sprintf(format, m.name())})
}

func nameKey(m *member) uint64 { return hashName(m.name()) }

func hashName(name debezium.TableName) uint64 {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(name.Schema + "\x00" + name.Table))
	return hash.Sum64()
}
