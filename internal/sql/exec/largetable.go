package exec

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// largeTable continues the scan of a table whose rows do not fit in memory. It sorts the versions of the rows by their
// keys, which puts the current one last.
type largeTable struct {
	versions *spill.Sorter
	version  types.Row
}

// The columns of a version.
const (
	versionID = iota // without the partition
	versionPartition
	versionTime
	versionKey // the record's, or NULL if the version only tells the time of a record
	versionRow // a struct, or NULL if the record gives no row
)

func newLargeTable(space *spill.Space) *largeTable {
	return &largeTable{versions: space.NewSorter(byColumns(versionID, versionPartition), 0)}
}

func byColumns(first, second int) spill.KeyFunc {
	return func(dst []byte, row types.Row) []byte {
		return types.AppendOrdered(types.AppendOrdered(dst, row[first]), row[second])
	}
}

// add adds the next version of an id. row is nil if there is none any more.
func (l *largeTable) add(id string, o origin, key any, row types.Row) error {
	l.version = append(l.version[:0], withoutPartition(id), o.partition, o.timestamp, key, nil)
	if row != nil {
		l.version[versionRow] = types.Struct(row)
	}
	return l.versions.Add(l.version)
}

// moveToDisk makes a scan continue with a largeTable.
func (t *tableScan) moveToDisk() error {
	t.large = newLargeTable(t.space)
	t.memory.Release()

	for id, scanned := range t.rows {
		delete(t.rows, id)
		if err := t.large.add(id, scanned.origin, scanned.key, scanned.row); err != nil {
			return err
		}
	}

	t.rows = nil
	return nil
}

// finishLarge passes on the current rows.
func (t *tableScan) finishLarge(spans []records.Span, next consumer) error {
	// Before it moved to disk, the scan forgot the records that gave no row. They can overtake another partition's.
	if t.candidates == 0 && t.hasDropped {
		err := t.eachOrigin(spans, func(record *kgo.Record) error {
			return t.large.add(string(t.id), originOf(record), nil, nil)
		})
		if err != nil {
			return err
		}
	}

	result := t.space.NewSorter(byColumns(versionPartition, versionKey), 0)
	defer result.Close()

	if err := t.large.eachCurrent(result.Add); err != nil {
		return err
	}
	return result.Each(func(version types.Row) error { return next(version[versionRow].(types.Struct)) })
}

// eachCurrent passes the last version of each key from the partition with its latest record, unless that has no row.
func (l *largeTable) eachCurrent(each consumer) error {
	var previous, last, winner types.Row // last is the partition's last version that is more than a time
	var latest origin
	hasLatest := false

	// finish ends the partition of previous, and its key too unless the following version has that.
	finish := func(following types.Row) error {
		o := origin{previous[versionPartition].(int32), previous[versionTime].(int64)}
		if !hasLatest || latest.isBefore(o) {
			latest, winner = o, last
		}

		last = nil
		hasLatest = following != nil && following[versionID] == previous[versionID]
		if hasLatest || winner == nil || winner[versionRow] == nil {
			return nil
		}
		return each(winner)
	}

	err := l.versions.Each(func(version types.Row) (err error) {
		version = slices.Clone(version)
		if previous != nil && !slices.Equal(previous[:versionTime], version[:versionTime]) {
			err = finish(version)
		}

		previous = version
		if version[versionKey] != nil {
			last = version
		}
		return err
	})
	if err != nil || previous == nil {
		return err
	}
	return finish(nil)
}
