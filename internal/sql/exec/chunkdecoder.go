package exec

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/types"
)

// chunkDecoder decodes and filters the records of chunks in one goroutine. It has a query of its own, whose faults go to
// the current chunk.
type chunkDecoder struct {
	*puller
	reader *reader
	holds  eval.Func // may be nil
	// used has the columns that the query uses. A chunk keeps only these, so less memory moves between processors.
	used           []int
	needsOnlyValue bool

	cutoff *bounded.Cutoff // may be nil
	// skimmer is nil unless a few columns can show that a row is not needed. It is used while most rows are not.
	skimmer   format.Skimmer
	skims     bool
	unskimmed int // recent records for which it has failed

	// finders has an entry for each of the scan's previews, which may be nil.
	finders  []bounded.Finder
	previews []bounded.Preview

	key, row types.Row
	current  *chunk
}

func (s *streamScan) newDecoder() *chunkDecoder {
	d := &chunkDecoder{cutoff: s.Cutoff, previews: s.previews}
	for i := range s.previews {
		d.finders = append(d.finders, s.Previewers[i].NewFinder())
	}

	env := s.Env
	env.Meter = meter.New(s.decoding, "a row of the query")
	env.OnFault = func(f Fault) { d.current.faults = append(d.current.faults, placedFault{f, len(d.current.offsets)}) }
	q, _ := newQuery(s.plan, env) // it has worked for the scan's own query
	q.Outer = s.Outer
	q.bulk = s.isBulk

	d.puller = &puller{query: q, ctx: s.decoding}
	deciding := decidingColumns(s.Scan)
	d.reader = d.newReader(s.Read, deciding...)
	d.reader.skipUnusedKey()
	d.needsOnlyValue = d.reader.needsOnlyValue()
	if d.needsOnlyValue && deciding != nil && len(deciding) < len(d.reader.valueIndexes) {
		d.skimmer, _ = d.reader.values.(format.Skimmer)
	}

	d.key = make(types.Row, len(d.reader.keyIndexes))
	d.row = make(types.Row, d.reader.width)
	for column, isUsed := range d.reader.used {
		if isUsed {
			d.used = append(d.used, column)
		}
	}

	if s.Condition != nil {
		d.holds = q.Compile(s.Condition)
	}
	return d
}

// decidingColumns returns the columns that decide whether a scan needs a row.
func decidingColumns(scan bounded.Scan) (columns []int) {
	if scan.Cutoff != nil {
		columns = append(columns, scan.Cutoff.Column)
	}

	if scan.Condition != nil {
		scan.Condition.Walk(func(e *check.Expr) {
			if e.Op == check.OpColumn && !slices.Contains(columns, e.Index) {
				columns = append(columns, e.Index)
			}
		})
	}
	return columns
}

func (d *chunkDecoder) decode(c *chunk) {
	defer func() { c.panicked = recover() }()

	d.current = c
	clear(c.values)
	c.values = c.values[:0]
	c.offsets = c.offsets[:0]
	c.faults = c.faults[:0]
	c.err = nil
	for i := range c.found {
		c.found[i] = c.found[i][:0]
	}

	// The scan has charged for the rows of a chunk, unless that has a single record, which may be of any size.
	takesShortcuts := d.needsOnlyValue && len(c.records) > 1

	for _, record := range c.records {
		var isNeeded bool
		switch {
		case takesShortcuts && d.skims && d.skim(record):
			isNeeded = d.isNeeded(record) && d.decodeValue(record)
		case takesShortcuts && d.decodeValue(record):
			isNeeded = d.isNeeded(record)
		case c.err != nil:
			return
		default:
			var isRow bool
			if isRow, c.err = d.decodeRecord(record); c.err != nil {
				return
			}
			isNeeded = isRow && d.isNeeded(record)
		}

		if isNeeded {
			c.offsets = append(c.offsets, record.Offset)
			for _, column := range d.used {
				c.values = append(c.values, d.row[column])
			}
		}
	}

	// A row that is needed costs twice as much with skimming, and so does a record that is not simple enough for it.
	const rareShare = 8
	d.skims = d.skimmer != nil && len(c.offsets)+d.unskimmed <= len(c.records)/rareShare
	d.unskimmed /= 2

	if len(c.offsets) > 1 {
		d.find(c)
	}
}

// find looks up the keys of a chunk's rows, while those are in this processor's cache.
func (d *chunkDecoder) find(c *chunk) {
	for i, find := range d.finders {
		if find == nil || d.previews[i].Width == 0 {
			continue
		}

		found := c.found[i]
		for first := 0; first < len(c.offsets); first += bounded.PreviewRows {
			found = find(found, c.preview(d.previews[i], first, nil))
		}
		c.found[i] = found
	}
}

// skim fills the deciding columns. If it reports true, decodeValue would too.
func (d *chunkDecoder) skim(record *kgo.Record) bool {
	d.clearValues()
	if d.skimmer.Skim(record.Value, d.row) && d.farTime() == nil && d.reader.checkTimeUnits(record, d.row) == nil {
		return true
	}

	d.unskimmed++
	return false
}

// decodeValue is a shortcut for decodeRecord. It reports false for a record that gives no row, and ends the chunk in an outage,
// so that the registry is not awaited twice.
func (d *chunkDecoder) decodeValue(record *kgo.Record) bool {
	if record.Value == nil {
		return false
	}

	d.clearValues()
	d.reader.mismatch = nil

	present, err := d.reader.values.Decode(d.ctx, LastHeader(record.Headers, schema.ValueHeader), record.Value, d.row)
	if err != nil && format.IsOutage(err) {
		at := Position{record.Topic, record.Partition, record.Offset}
		d.current.err = Fault{at, Unreadable, d.reader.unreadableValue(err)}
	}
	if !present || err != nil || d.reader.checkExact(record, d.row) != nil {
		return false
	}

	for _, warning := range [...]error{d.reader.mismatch, d.farTime()} {
		if warning != nil {
			d.position = Position{record.Topic, record.Partition, record.Offset}
			d.warn(warning)
		}
	}
	return true
}

func (d *chunkDecoder) farTime() error {
	if d.reader.times == nil {
		return nil
	}

	return farTimeWarning(d.reader, d.row, d.reader.times)
}

func (d *chunkDecoder) clearValues() {
	for _, column := range d.reader.valueIndexes {
		d.row[column] = nil
	}
}

// decodeRecord fills the row, and reports whether the record has one. After an error, the query must end.
func (d *chunkDecoder) decodeRecord(record *kgo.Record) (isRow bool, err error) {
	clear(d.key)
	clear(d.row)

	result := decoded{key: Key{Values: d.key}}
	if err := d.decodeInto(d.reader, record, d.row, &result); err != nil {
		return false, err
	}
	return result.row != nil, d.report(d.reader, &result)
}

// isNeeded reports whether the row of a record meets the condition, and is within the cutoff.
func (d *chunkDecoder) isNeeded(record *kgo.Record) bool {
	if d.holds != nil {
		d.position = Position{record.Topic, record.Partition, record.Offset}
		if d.holds(d.row) != true {
			return false
		}
	}

	return !d.current.hasLimit || !d.cutoff.IsBeyond(d.row, d.current.limit)
}

func (d *chunkDecoder) close() {
	d.meter.Close()
	d.reader.memory.Release()
}
