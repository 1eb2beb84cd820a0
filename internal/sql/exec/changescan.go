package exec

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/current"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// changeScan finds the current rows of a table of change events. It can apply a condition only at the end, because a
// row that fails it may have values that a later event leaves out.
//
// It merges the events of each key and partition in memory, and hands the results to a sorter whenever memory is full.
type changeScan struct {
	*puller
	reader   *reader
	memory   spill.Holder
	recent   map[keyInPartition]*rowEvent
	sorted   *spill.Sorter
	removals current.Removals
}

type keyInPartition struct {
	key       string
	partition int32
}

// rowEvent is the effect of one or more events of a key.
type rowEvent struct {
	key string
	origin
	offset   int64
	position format.LogPosition
	row      types.Row // nil for a deletion
	// unchanged has the values that an earlier event may still supply, and lost those that it cannot.
	unchanged, lost []int
	// fault is empty unless the last event does not fit the columns. setting is the one of its UnfitError.
	fault, setting string
}

// readChanges passes the current rows of a table of change events.
func (p *puller) readChanges(r *reader, space *spill.Space, next consumer) error {
	spans, err := p.topics.Spans(p.ctx, r.Topic, Everything())
	if err != nil {
		return err
	}

	r.removals.Replaced = p.topics.Replaced(r.Topic)
	s := &changeScan{
		removals: r.removals,
		puller:   p,
		reader:   r,
		memory:   space.NewHolder(),
		recent:   map[keyInPartition]*rowEvent{},
		sorted:   space.NewSorter(byColumns(eventKey, eventPartition), 0),
	}
	defer s.memory.Release()
	defer s.sorted.Close()

	if err := p.topics.Read(p.ctx, spans, s.add); err != nil {
		return err
	}
	if err := s.flush(); err != nil {
		return err
	}
	return s.finish(next)
}

func (s *changeScan) add(record *kgo.Record) error {
	d, err := s.decodeQuietly(s.reader, record)
	if err == nil {
		err = s.report(s.reader, &d)
	}

	e := &rowEvent{origin: originOf(record), offset: record.Offset, position: d.Position, unchanged: d.Unchanged}
	switch unfit, isUnfit := errors.AsType[*UnfitError](err); {
	case isUnfit && d.hasKey():
		e.row = d.partial
		e.fault, e.setting = unfit.Err.Error(), unfit.setting
	case err != nil || d.fault != nil || d.Ignore:
		return err
	case d.Truncates:
		s.removals.Truncate(d.Position)
		return nil
	default:
		e.row = d.row
	}

	e.key = string(types.AppendRow(nil, d.key.Values))
	id := keyInPartition{e.key, e.partition}
	if old := s.recent[id]; old != nil {
		e.follow(old)
		s.memory.Remove(old.size())
	}

	s.recent[id] = e
	if err := s.memory.Add(e.size()); err != nil || !s.memory.IsFull() {
		return err
	}
	return s.flush()
}

func (s *changeScan) flush() error {
	for id, e := range s.recent {
		delete(s.recent, id)
		s.memory.Remove(e.size())
		if err := s.sorted.Add(e.encode()); err != nil {
			return err
		}
	}
	return nil
}

// finish merges what the sorter has for each key. The sort is stable, so a partition's events stay in order.
func (s *changeScan) finish(next consumer) error {
	var events []*rowEvent // of one key, one for each partition

	err := s.sorted.Each(func(encoded types.Row) (err error) {
		e := decodeRowEvent(encoded)
		switch last := len(events) - 1; {
		case last < 0:
		case events[last].key != e.key:
			err = s.emit(events, next)
			events = events[:0]
		case events[last].partition == e.partition:
			e.follow(events[last])
			events = events[:last]
		}

		events = append(events, e)
		return err
	})
	if err != nil || len(events) == 0 {
		return err
	}
	return s.emit(events, next)
}

// emit passes the row of a key, if it has one.
func (s *changeScan) emit(events []*rowEvent, next consumer) error {
	slices.SortFunc(events, func(a, b *rowEvent) int { return current.Compare(a.version(), b.version()) })
	for i := 1; i < len(events); i++ {
		events[i].follow(events[i-1])
	}

	i := current.Row(events, (*rowEvent).version, s.removals)
	if i < 0 {
		return nil
	}

	e := events[i]
	s.position = Position{s.reader.Topic, e.partition, e.offset}
	missing := slices.Concat(e.lost, e.unchanged)

	switch {
	case e.fault != "":
		return &UnfitError{Fault{s.position, Unreadable, errors.New(e.fault)}, s.reader.Source, e.setting}
	case len(missing) > 0:
		return s.report(s.reader, &decoded{fault: errUnavailable(s.reader.Source, missing[0])})
	case e.row == nil:
		return nil
	}

	return next(e.row)
}

func (e *rowEvent) version() current.Version {
	return current.Version{Partition: e.partition, Timestamp: e.timestamp, Position: e.position}
}

// follow fills in the values that an event leaves out from the event before it.
func (e *rowEvent) follow(old *rowEvent) {
	if e.row == nil {
		return
	}

	inherit(e.row, e.unchanged, old.row)
	e.unchanged = slices.DeleteFunc(e.unchanged, func(i int) bool {
		isLost := e.row[i] == nil && !slices.Contains(old.unchanged, i)
		if isLost {
			e.lost = append(e.lost, i)
		}
		return isLost || e.row[i] != nil
	})
}

// inherit copies the unchanged values of a row from the old row of its key, and reports whether it now
// has all. Events leave out only large values, so NULL means that one is unknown. Either row may be nil.
func inherit(row types.Row, unchanged []int, old types.Row) (isComplete bool) {
	isComplete = true
	for _, i := range unchanged {
		if row != nil && old != nil {
			row[i] = old[i]
		}
		isComplete = isComplete && row != nil && row[i] != nil
	}
	return isComplete
}

func (e *rowEvent) size() int { return 3*entrySize + len(e.key) + len(e.fault) + types.RowSize(e.row) }

// The columns of an encoded rowEvent.
const (
	eventKey = iota
	eventPartition
	eventTimestamp
	eventOffset
	eventPosition
	eventFault
	eventSetting
	eventUnchanged
	eventLost
	eventRow // a struct, or NULL
)

func (e *rowEvent) encode() types.Row {
	encoded := types.Row{
		e.key, e.partition, e.timestamp, e.offset, string(e.position), e.fault, e.setting,
		encodeIndexes(e.unchanged), encodeIndexes(e.lost), nil,
	}
	if e.row != nil {
		encoded[eventRow] = types.Struct(e.row)
	}

	return encoded
}

func decodeRowEvent(encoded types.Row) *rowEvent {
	e := &rowEvent{
		key:       encoded[eventKey].(string),
		origin:    origin{encoded[eventPartition].(int32), encoded[eventTimestamp].(int64)},
		offset:    encoded[eventOffset].(int64),
		position:  format.LogPosition(encoded[eventPosition].(string)),
		fault:     encoded[eventFault].(string),
		setting:   encoded[eventSetting].(string),
		unchanged: decodeIndexes(encoded[eventUnchanged]),
		lost:      decodeIndexes(encoded[eventLost]),
	}
	e.row, _ = encoded[eventRow].(types.Struct)

	return e
}

func encodeIndexes(indexes []int) (encoded []any) {
	for _, i := range indexes {
		encoded = append(encoded, int32(i))
	}
	return encoded
}

func decodeIndexes(encoded any) (indexes []int) {
	for _, i := range encoded.([]any) {
		indexes = append(indexes, int(i.(int32)))
	}
	return indexes
}
