package exec

import (
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// partitionBytes is the size of the partition at the end of an id.
const partitionBytes = 4

// maxUnfitRows is how many rows may wait for a later record that corrects them, before a scan gives up.
const maxUnfitRows = 1000

// tableScan keeps the last row of each key in each partition, if the condition holds for it. So it needs memory only for its
// result.
type tableScan struct {
	*puller
	reader *reader
	space  *spill.Space
	memory spill.Holder
	large  *largeTable           // replaces rows, unless it is nil
	rows   map[string]scannedRow // by id
	id     []byte                // the key, the window and the partition of the current record

	// candidates is empty if a key may be in several partitions.
	candidates partitionerSet
	// hasDropped says that a record was a deletion or has failed the condition.
	hasDropped bool

	// A row that a later record replaces must not fail the query. unfit has the errors of the current rows by id, and
	// isUndecided says that rows for which the condition fails were kept.
	unfit       map[string]*UnfitError
	isUndecided bool
}

type scannedRow struct {
	origin
	row types.Row
	key string
}

// readTable passes the current rows of a table. As in ksqlDB, they come by partition, and within one in the order of their keys'
// bytes.
func (p *puller) readTable(r *reader, bounds Bounds, condition *check.Expr, space *spill.Space, next consumer) error {
	spans, err := p.topics.Spans(p.ctx, r.Topic, Everything())
	if err != nil {
		return err
	}

	t := &tableScan{puller: p, space: space, reader: r, rows: map[string]scannedRow{}, candidates: allPartitioners}
	t.unfit = map[string]*UnfitError{}
	t.memory = space.NewHolder()
	defer t.close()

	wanted := slices.DeleteFunc(slices.Clone(spans), func(s records.Span) bool { return !bounds.Partitions(s.Partition) })
	err = t.collect(wanted, newLocator(r.Source, len(spans)), condition)
	if err == nil && len(t.unfit) > 0 {
		return slices.MinFunc(slices.Collect(maps.Values(t.unfit)), func(a, b *UnfitError) int {
			return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
		})
	}
	if t.isUndecided {
		next = p.filter(condition, next)
	}

	if err == nil && t.large != nil {
		return t.finishLarge(spans, next)
	}
	if err == nil && t.candidates == 0 {
		err = t.dropOvertaken(spans)
	}
	if err != nil {
		return err
	}

	sorted := slices.AppendSeq(make([]scannedRow, 0, len(t.rows)), maps.Values(t.rows))
	slices.SortFunc(sorted, func(a, b scannedRow) int {
		return cmp.Or(cmp.Compare(a.partition, b.partition), cmp.Compare(a.key, b.key))
	})

	result := make([]types.Row, len(sorted))
	for i, scanned := range sorted {
		result[i] = scanned.row
	}
	return p.each(result, next)
}

func (t *tableScan) close() {
	t.memory.Release()
	if t.large != nil {
		t.large.versions.Close()
	}
}

func (t *tableScan) collect(spans []records.Span, l *locator, condition *check.Expr) error {
	holds := t.tolerant(condition)
	sizeOf := func(s scannedRow) int { return entrySize + len(t.id) + len(s.key) + types.RowSize(s.row) }

	return t.topics.Read(t.ctx, spans, func(record *kgo.Record) error {
		d, err := t.decodeQuietly(t.reader, record)
		if err == nil {
			err = t.report(t.reader, &d)
		}
		if unfit, ok := errors.AsType[*UnfitError](err); ok && d.hasKey() && len(t.unfit) < maxUnfitRows {
			t.setID(d.key, record.Partition)
			t.unfit[string(t.id)] = unfit
			return nil
		}
		if err != nil || d.fault != nil || record.Key == nil {
			return err
		}

		k, row := d.key, d.row
		t.candidates = l.narrow(t.ctx, t.candidates, record, &k)
		t.setID(k, record.Partition)
		delete(t.unfit, string(t.id))

		if row == nil || !holds(row) {
			row, t.hasDropped = nil, true
		}
		if t.large != nil {
			return t.large.add(string(t.id), originOf(record), string(record.Key), row)
		}

		grown := 0
		if old, found := t.rows[string(t.id)]; found {
			delete(t.rows, string(t.id))
			grown -= sizeOf(old)
		}

		if row != nil {
			scanned := scannedRow{originOf(record), row, string(record.Key)}
			t.rows[string(t.id)] = scanned
			grown += sizeOf(scanned)
		}

		if grown == 0 {
			return nil
		}
		if err := t.memory.Add(grown); err != nil || !t.memory.IsFull() {
			return err
		}
		return t.moveToDisk()
	})
}

// tolerant compiles a condition, which may be nil. Where that would end the query, it holds and sets isUndecided.
func (t *tableScan) tolerant(condition *check.Expr) func(types.Row) bool {
	if condition == nil || t.Strict && condition.IsVolatile() {
		t.isUndecided = true
		return func(types.Row) bool { return true }
	}

	compiler, hasFailed := t.Compiler, false
	if t.Strict {
		compiler = new(*compiler)
		compiler.Strict = false
		compiler.OnError = func(error) { hasFailed, t.isUndecided = true, true }
		compiler.OnWarning = compiler.OnError // a strict compiler fails for some of them
	}

	holds := compiler.Compile(condition)
	return func(row types.Row) bool {
		hasFailed = false
		return holds(row) == true || hasFailed
	}
}

func (t *tableScan) setID(k Key, partition int32) {
	t.id = types.AppendRow(t.id[:0], k.Values)
	t.id = binary.AppendVarint(binary.AppendVarint(t.id, k.Start), k.End)
	t.id = binary.BigEndian.AppendUint32(t.id, uint32(partition))
}

func withoutPartition[T string | []byte](id T) T { return id[:len(id)-partitionBytes] }

// dropOvertaken removes the rows whose keys have a later record in another partition. That happens after the partitioner, the
// number of partitions or the schema of the keys has changed.
func (t *tableScan) dropOvertaken(spans []records.Span) error {
	if err := t.memory.Add(len(t.rows) * entrySize); err != nil {
		return err
	}

	last := map[string]origin{}   // by id
	latest := map[string]origin{} // by id without the partition
	for id, scanned := range t.rows {
		last[id] = scanned.origin
		latest[withoutPartition(id)] = scanned.origin
	}

	// The first pass has forgotten the records that gave no row.
	if t.hasDropped && len(t.rows) > 0 {
		err := t.eachOrigin(spans, func(record *kgo.Record) error {
			if _, hasRow := latest[string(withoutPartition(t.id))]; hasRow {
				last[string(t.id)] = originOf(record)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}

	for id, o := range last {
		if key := withoutPartition(id); latest[key].isBefore(o) {
			latest[key] = o
		}
	}
	maps.DeleteFunc(t.rows, func(id string, scanned scannedRow) bool { return scanned.origin != latest[withoutPartition(id)] })
	return nil
}

// eachOrigin reads the records again, and passes each readable one with a key after setting its id.
func (t *tableScan) eachOrigin(spans []records.Span, each func(*kgo.Record) error) error {
	return t.topics.Read(t.ctx, records.Pin(spans), func(record *kgo.Record) error {
		d, err := t.decodeQuietly(t.reader, record)
		if err != nil || d.fault != nil || record.Key == nil {
			return err
		}

		t.setID(d.key, record.Partition)
		return each(record)
	})
}
