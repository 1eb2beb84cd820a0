package incremental

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/kafka/frontier"
	"github.com/klamm/klamm/internal/sql/current"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/types"
)

// deletionHours is how long a deletion outweighs older records of its key in other partitions. By default, a topic keeps the
// tombstone for as long.
const deletionHours = 24

// table keeps the used columns of each key, so that it can take the old row back.
type table struct {
	*Circuit
	source *Source
	// input has the records of a step by their keys, and in their order.
	input   *changes
	records int64

	rows, deletions, truncation part
	truncated                   format.LogPosition
	// replaced has the snapshots that are complete at the next cut.
	replaced      map[frontier.Origin]int64
	hasPartitions bool
	expiredAt     int64 // the hour

	// These are about the current key.
	stored   []byte
	versions []version
	before   version

	buffer []byte
	decoder
}

// version is a current.Version with its row.
type version struct {
	partition, timestamp int64
	position             format.LogPosition
	// row is empty for a deletion, and rejected for a row that has failed the condition. fault is an encoded errorRow, or empty.
	row, fault []byte
	// missing has the indexes of the values that change events have left out.
	missing fields
}

// rejected is no encoded row, because it has a negative width.
const rejected = "\x01"

func readVersion(f *fields) version {
	return version{
		partition: f.int(),
		timestamp: f.int(),
		position:  format.LogPosition(f.bytes()),
		row:       f.bytes(),
		fault:     f.bytes(),
		missing:   f.bytes(),
	}
}

func (v *version) append(dst []byte) []byte {
	dst = binary.AppendVarint(binary.AppendVarint(dst, v.partition), v.timestamp)
	dst = appendField(appendField(dst, v.position), v.row)
	return appendField(appendField(dst, v.fault), v.missing)
}

func (v version) describe() current.Version {
	return current.Version{Partition: int32(v.partition), Timestamp: v.timestamp, Position: v.position}
}

// deleted returns the deletion that takes the place of a removed version. It still outweighs the versions in other partitions.
func (v *version) deleted() version { return version{partition: v.partition, timestamp: v.timestamp} }

func (v *version) isDeletion() bool { return len(v.row) == 0 && len(v.fault) == 0 }

func (v *version) hasRow() bool { return len(v.row) > 0 && string(v.row) != rejected }

// inherit copies the missing values that an older version has. Such a value is large, and so never NULL.
func (v *version) inherit(older version) {
	if len(v.missing) == 0 || !older.hasRow() {
		return
	}

	var stillMissing fields
	row, old := decode(v.row), decode(older.row)
	for len(v.missing) > 0 {
		i := v.missing.int()
		if row[i] = old[i]; row[i] == nil {
			stillMissing = binary.AppendVarint(stillMissing, i)
		}
	}

	v.row, v.missing = types.AppendRow(nil, row), stillMissing
}

func (c *Circuit) newTable(s *Source, id int) *table {
	t := &table{
		Circuit:       c,
		source:        s,
		input:         c.newChanges(),
		rows:          c.newPart(id, 1),
		deletions:     c.newPart(id, 2),
		truncation:    c.newPart(id, 3),
		hasPartitions: c.env.State.Partitions(s.Source.Topic) > 1,
	}
	t.truncated = format.LogPosition(t.truncation.get(nil))

	c.steps = append(c.steps, t.step)
	return t
}

func (t *table) add(key types.Row, v version) {
	t.records++

	c := change{data: types.AppendOrderedRow(t.buffer[:0], key), weight: 1}
	c.keyEnd = len(c.data)
	c.data = binary.BigEndian.AppendUint32(c.data, uint32(t.records))
	c.orderEnd = len(c.data)
	c.data = v.append(c.data)

	t.buffer = c.data
	t.input.addEncoded(c)
}

func (t *table) step() {
	t.records = 0
	t.input.drainGroups(func(first change) { t.load(t.rows.get(first.key())) }, t.replace, t.save)

	if t.atCut {
		t.removeReplaced()
	}

	// Until a cut, another partition's backlog may have an older row.
	if t.atCut && t.hour() != t.expiredAt {
		t.expireDeletions()
	}
}

func (t *table) load(stored fields) {
	t.stored, t.versions = stored, t.versions[:0]
	for len(stored) > 0 {
		t.versions = append(t.versions, readVersion(&stored))
	}

	t.before = t.current()
}

func (t *table) replace(c change) {
	data := fields(c.row())
	v := readVersion(&data)
	if (current.Removals{Truncated: t.truncated}).Removes(v.position) {
		v = v.deleted()
	}

	// Only the same partition is certain to have been read up to this record.
	if i := slices.IndexFunc(t.versions, func(other version) bool { return other.partition == v.partition }); i >= 0 {
		v.inherit(t.versions[i])
		t.versions = slices.Delete(t.versions, i, i+1)
	}

	if t.hasPartitions || v.hasRow() || len(v.fault) > 0 {
		t.versions = append(t.versions, v)
	}
}

// current returns the version that counts, without missing values.
func (t *table) current() version {
	if len(t.versions) == 0 {
		return version{}
	}

	// The state has no removed versions, and the older ones follow in the order in which they can supply values.
	slices.SortFunc(t.versions, func(a, b version) int { return current.Compare(b.describe(), a.describe()) })

	v := t.versions[current.Row(t.versions, version.describe, current.Removals{})]
	for i := 1; i < len(t.versions) && t.versions[i].hasRow(); i++ {
		v.inherit(t.versions[i])
	}
	if len(v.missing) > 0 && len(v.fault) == 0 {
		v.fault = types.AppendRow(nil, errorRow(t.source.Unavailable(t.source.Used[v.missing.int()])))
	}

	return v
}

// save gives the change of a key, and stores its versions. That comes last, because it overwrites their bytes.
func (t *table) save(key []byte) {
	after := t.current()
	if !bytes.Equal(t.before.row, after.row) || !bytes.Equal(t.before.fault, after.fault) {
		t.emit(t.before, -1)
		t.emit(after, 1)
	}

	if len(t.versions) == 0 {
		t.rows.set(key, t.stored, nil)
		return
	}

	t.buffer = t.buffer[:0]
	for _, v := range t.versions {
		t.buffer = v.append(t.buffer)
	}
	t.rows.set(key, t.stored, t.buffer)

	if after.isDeletion() {
		noted := append(types.AppendOrdered(nil, t.hour()), key...)
		t.deletions.set(noted, t.deletions.get(noted), binary.AppendVarint(nil, int64(len(key))))
	}
}

func (t *table) emit(v version, weight int64) {
	if len(v.fault) > 0 {
		t.failures.add(decode(v.fault), nil, weight)
	} else if v.hasRow() {
		t.source.emit(t.decode(v.row), weight)
	}
}

// truncate takes back the rows from before a position. Other partitions may have been read beyond it already.
func (t *table) truncate(at format.LogPosition) {
	if !at.IsAfter(t.truncated) {
		return
	}

	t.truncated = at
	t.truncation.set(nil, t.truncation.get(nil), []byte(at))

	isGone := func(v version) bool { return !v.isDeletion() && (current.Removals{Truncated: at}).Removes(v.position) }
	t.rows.each(nil, nil, func(key, stored []byte) bool {
		t.load(stored)
		t.versions = slices.DeleteFunc(t.versions, isGone)
		t.save(key[len(t.rows.prefix):])
		return true
	})
}

// Replace says which snapshots of a table are complete at the next cut; see current.Removals. Other sources ignore it.
func (s *Source) Replace(replaced map[frontier.Origin]int64) {
	if s.table != nil {
		s.table.replaced = replaced
	}
}

// removeReplaced takes back the rows that a new snapshot lacks. That waits for a cut, because until then the snapshot's own
// rows may be unread, and an event may need the large values of the row that it replaces.
func (t *table) removeReplaced() {
	isNew := false
	for origin, began := range t.replaced {
		key, value := binary.BigEndian.AppendUint32(nil, origin), binary.AppendVarint(nil, began)
		if stored := t.truncation.get(key); !bytes.Equal(stored, value) {
			t.truncation.set(key, stored, value)
			isNew = true
		}
	}
	if !isNew {
		return
	}

	removals := current.Removals{Replaced: t.replaced}
	isGone := func(v version) bool { return !v.isDeletion() && removals.Removes(v.position) }
	t.rows.each(nil, nil, func(key, stored []byte) bool {
		t.load(stored)
		if !slices.ContainsFunc(t.versions, isGone) {
			return true
		}

		for i, v := range t.versions {
			if isGone(v) {
				t.versions[i] = v.deleted()
			}
		}
		if !t.hasPartitions {
			t.versions = t.versions[:0]
		}

		t.save(key[len(t.rows.prefix):])
		return true
	})
}

func (t *table) hour() int64 { return t.env.State.Time().UnixMilli() / time.Hour.Milliseconds() }

func (t *table) expireDeletions() {
	t.expiredAt = t.hour()

	t.deletions.each(nil, types.AppendOrdered(nil, t.hour()-deletionHours-1), func(noted, value []byte) bool {
		size := fields(value)
		key := noted[len(noted)-int(size.int()):]

		t.load(t.rows.get(key))
		if t.before.isDeletion() {
			t.rows.set(key, t.stored, nil)
		}

		t.deletions.write(noted, value, nil)
		return true
	})
}
