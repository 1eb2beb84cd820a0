package exec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/frontier"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/current"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/types"
)

// keepUnused is how long the copy of a table stays without a lookup, and how long a table counts as too large.
const keepUnused = 10 * time.Minute

var (
	errNeedsScan = errors.New("the copy of the table cannot answer the lookup")
	errTooLarge  = fmt.Errorf("the table does not fit: %w", errNeedsScan)
	errScattered = errors.New("a key of the table may be in several partitions")
)

// TableCache keeps the rows of tables in memory, so that a lookup by key only reads what was written since the one before it. It
// is safe for concurrent use. Users share it, so the caller has to check each one's right to read a table.
type TableCache struct {
	limit   int64
	used    atomic.Int64
	account *budget.Account

	mu        sync.Mutex // guards what follows, and the lastUse of each
	tables    map[tableID]*cachedTable
	spellings map[tableID]*tableSpellings // of the tables that do not fit
}

// tableID changes when a table is declared again, and when its topic is created again.
type tableID struct {
	source *plan.Source
	topic  [16]byte
	// isExact is as in reader, because that decides which records are rows.
	isExact bool
}

type cachedTable struct {
	lastUse  time.Time
	tooLarge atomic.Bool
	// turn has a token while somebody uses what follows. It is no mutex, because its holder waits for the brokers.
	turn chan struct{}
	rows map[string][]cachedRow // by key; one for each window
	next map[int32]int64
	size int64
	// deleted has the offset after the last record of each partition that has removed rows.
	deleted map[int32]int64
	// truncated is the position of the latest TRUNCATE, and truncatedBy its record.
	truncated   format.LogPosition
	truncatedBy Position
	// locator has the number of partitions, and candidates explain all keys so far. Without any, a key may be in several
	// partitions, so the copy has a row or a deletion for each of them.
	locator    *locator
	candidates partitionerSet
	// hasUnreadable says that a record could not be read. unknownKey is the first whose key could not be read either, or nil.
	hasUnreadable bool
	unknownKey    *Fault
	// erasures is nil before the first check for them, which was at erasuresSeenAt.
	erasures       *erasures.Watch
	erasuresSeenAt time.Time
}

type cachedRow struct {
	types.Row
	origin
	start, end int64
	offset     int64
	position   format.LogPosition // of a change event
	// unreadable says that some column of the record is. A query that does not use that column still gets its row.
	unreadable bool
}

// NewTableCache returns a cache for rows of up to some bytes in all. The brokers search a table that does not fit.
// It charges memory for as long as the process runs.
func NewTableCache(bytes int64, memory *budget.Pool) *TableCache {
	return &TableCache{
		limit:     bytes,
		account:   memory.Open(),
		tables:    map[tableID]*cachedTable{},
		spellings: map[tableID]*tableSpellings{},
	}
}

// open returns the copy of a table, or nil if it is too large. It drops the ones that nobody uses.
func (c *TableCache) open(id tableID) *cachedTable {
	c.mu.Lock()
	defer c.mu.Unlock()
	for other, t := range c.tables {
		if time.Since(t.lastUse) < keepUnused {
			continue
		}
		select {
		case t.turn <- struct{}{}:
			c.drop(t)
			delete(c.tables, other)
			<-t.turn
		default:
		}
	}
	t := c.tables[id]
	if t == nil {
		t = &cachedTable{turn: make(chan struct{}, 1)}
		c.tables[id] = t
	}
	if t.tooLarge.Load() {
		return nil
	}
	t.lastUse = time.Now()
	return t
}

// drop frees a table whose turn the caller has. Whoever still waits for it reads the topic instead.
func (c *TableCache) drop(t *cachedTable) {
	c.reset(t)
	t.tooLarge.Store(true)
}

// reset empties a table whose turn the caller has.
func (c *TableCache) reset(t *cachedTable) {
	c.used.Add(-t.size)
	c.account.Release(t.size)

	t.size = 0
	t.truncated = ""
	t.rows = map[string][]cachedRow{}
	t.next = map[int32]int64{}
	t.deleted = map[int32]int64{}
}

// grow records that a table has grown by some bytes, and reports whether it still fits. The caller holds the table's
// turn.
func (c *TableCache) grow(t *cachedTable, bytes int64) bool {
	if c.account.Charge("the copy of a table", bytes) != nil {
		return false
	}
	c.account.Release(-bytes)

	t.size += bytes
	return c.used.Add(bytes) <= c.limit
}

// lookUp returns the current rows of some keys of a table. Its error is errNeedsScan if the caller has to scan the table.
func (p *puller) lookUp(s *plan.Source, keys []types.Row) (found []types.Row, err error) {
	t := p.Tables.open(tableID{s, p.topics.ID(s.Topic), p.plan.IsStrict()})
	if t == nil {
		return nil, errTooLarge
	}

	choosesCut := p.topics.isOpen()
	spans, err := p.spansForLookup(s, len(keys))
	if err != nil {
		return nil, err
	}
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-p.ctx.Done():
		return nil, context.Cause(p.ctx)
	}

	if err := p.dropErased(t, s.Topic); err != nil {
		return nil, err
	}
	if t.locator == nil || int(t.locator.partitions) != len(spans) {
		p.Tables.reset(t)
		t.locator = newLocator(s, len(spans))
		t.candidates = allPartitioners
	}
	err = p.catchUp(t, s, spans)
	if errors.Is(err, errScattered) { // the copy has forgotten deletions that matter now
		p.Tables.reset(t)
		err = p.catchUp(t, s, spans)
	}
	if err != nil {
		return nil, err
	}

	// Other queries may have moved the copy beyond the spans.
	if choosesCut {
		for i := range spans {
			spans[i].End = t.next[spans[i].Partition]
			spans[i].Next = spans[i].End
		}
		p.topics.fix(spans)
	}

	isStrict := p.plan.Settings.Bool(settings.FailOnBadRecord) || p.plan.Settings.Bool(settings.FailOnBadTimestamp)
	if t.hasUnreadable && isStrict || t.unknownKey != nil && p.needsValidRecords(s, settings.FailOnBadRecord) {
		return nil, errNeedsScan
	}
	for _, key := range keys {
		if found, err = t.appendRows(found, key, spans, p.topics.Replaced(s.Topic)); err != nil {
			return nil, err
		}
	}
	if t.unknownKey != nil {
		p.OnFault(*t.unknownKey)
	}
	return found, nil
}

// spansForLookup returns the spans in which to look up some keys. One key needs no agreement between partitions, which
// would cost more requests.
func (p *puller) spansForLookup(s *plan.Source, keys int) ([]records.Span, error) {
	var topics Topics = p.topics
	if p.topics.isOpen() && keys == 1 && p.topics.reads[s.Topic] == 1 {
		topics = p.topics.Topics
	}

	return topics.Spans(p.ctx, s.Topic, Everything())
}

// appendRows appends the row of a key, or one for each of its windows.
func (t *cachedTable) appendRows(
	found []types.Row, key types.Row, spans []records.Span, replaced map[frontier.Origin]int64,
) ([]types.Row, error) {
	// Retention deletes old windows without a tombstone.
	exists := func(r cachedRow) bool {
		return !slices.ContainsFunc(spans, func(s records.Span) bool { return s.Partition == r.partition && s.First > r.offset })
	}

	rows := t.rows[string(types.AppendRow(nil, key))]
	if t.mayHaveChanged(rows, spans) {
		return nil, errNeedsScan
	}

	removals := current.Removals{Truncated: t.truncated, Replaced: replaced}
	for _, r := range rows {
		versions := []cachedRow{r}
		if t.candidates == 0 {
			isOther := func(other cachedRow) bool { return !r.isInWindowOf(other) || !exists(other) }
			versions = slices.DeleteFunc(slices.Clone(rows), isOther)
		}

		switch i := current.Row(versions, cachedRow.version, removals); {
		case !exists(r), i < 0:
		case r.unreadable:
			return nil, errNeedsScan
		case r.Row != nil && versions[i].partition == r.partition:
			found = append(found, r.Row)
		}
	}
	return found, nil
}

// mayHaveChanged reports whether a key may have had other rows at the end of some spans than it has in the copy.
func (t *cachedTable) mayHaveChanged(rows []cachedRow, spans []records.Span) bool {
	mayLackRows := len(rows) == 0 || t.locator.keys.window != nil

	return slices.ContainsFunc(spans, func(s records.Span) bool {
		isLater := func(r cachedRow) bool { return r.partition == s.Partition && r.offset >= s.End }
		isTruncated := t.truncated != "" && t.truncatedBy.Partition == s.Partition && t.truncatedBy.Offset >= s.End

		return isTruncated || slices.ContainsFunc(rows, isLater) || mayLackRows && t.deleted[s.Partition] > s.End
	})
}

func (r cachedRow) version() current.Version {
	return current.Version{Partition: r.partition, Timestamp: r.timestamp, Position: r.position}
}

func (r cachedRow) isInWindowOf(other cachedRow) bool {
	return r.start == other.start && r.end == other.end
}

// catchUp reads the records that a copy lacks.
func (p *puller) catchUp(t *cachedTable, s *plan.Source, spans []records.Span) error {
	if t.tooLarge.Load() {
		return errTooLarge
	}

	whole := plan.Read{Source: s}
	for i := range plan.FirstColumn + len(s.Columns) {
		whole.Used = append(whole.Used, i)
	}
	r := p.newReader(&whole)

	missing := slices.Clone(spans)
	for i, span := range missing {
		missing[i].Start = min(max(span.Start, t.next[span.Partition]), span.End)
		missing[i].Pinned = span.Pinned || missing[i].Start > span.Start
	}
	if err := p.topics.Read(p.ctx, missing, func(record *kgo.Record) error { return p.copyRecord(t, r, record) }); err != nil {
		return err
	}

	for _, span := range missing { // the markers of transactions follow the last record
		t.next[span.Partition] = max(t.next[span.Partition], span.End)
	}
	return nil
}

func (p *puller) copyRecord(t *cachedTable, r *reader, record *kgo.Record) error {
	d, err := p.decodeQuietly(r, record)
	if err != nil {
		return err
	}
	t.next[record.Partition] = record.Offset + 1
	t.hasUnreadable = t.hasUnreadable || d.fault != nil

	if _, isAboutKey := errors.AsType[keyError](d.fault); isAboutKey || d.fault != nil && record.Key == nil {
		t.unknownKey = cmp.Or(t.unknownKey, &Fault{p.position, Unreadable, d.fault})
		return nil
	}
	if d.Truncates && d.Position.IsAfter(t.truncated) {
		t.truncated, t.truncatedBy = d.Position, p.position
	}
	if record.Key == nil || d.Ignore || d.Truncates {
		return nil
	}

	if t.candidates != 0 {
		if t.candidates = t.locator.narrow(p.ctx, t.candidates, record, &d.key); t.candidates == 0 {
			return errScattered
		}
	}

	row := cachedRow{
		Row:        d.row,
		origin:     originOf(record),
		start:      d.key.Start,
		end:        d.key.End,
		offset:     record.Offset,
		position:   d.Position,
		unreadable: d.fault != nil || !t.complete(&d, record.Partition),
	}
	if !p.Tables.grow(t, t.put(d.key, row)) {
		p.Tables.drop(t)
		return errTooLarge
	}
	return nil
}

// complete fills in the values that a change event leaves out. It reports false if only a scan can find them.
func (t *cachedTable) complete(d *decoded, partition int32) bool {
	if len(d.Unchanged) == 0 {
		return true
	}

	old := t.rows[string(types.AppendRow(nil, d.key.Values))]
	return len(old) == 1 && old[0].partition == partition && inherit(d.row, d.Unchanged, old[0].Row)
}

// put replaces the row of a key and a window in a partition. It returns by how much the table has grown.
func (t *cachedTable) put(k Key, r cachedRow) (grown int64) {
	id := string(types.AppendRow(nil, k.Values))
	sizeOf := func(r cachedRow) int64 { return int64(2*entrySize + len(id) + len(r.position) + types.RowSize(r.Row)) }

	windows := t.rows[id]
	for i, old := range slices.Backward(windows) {
		if old.isInWindowOf(r) && old.partition == r.partition {
			windows = slices.Delete(windows, i, i+1)
			grown = -sizeOf(old)
			break
		}
	}
	if r.Row != nil || r.unreadable || t.candidates == 0 {
		windows = append(windows, r)
		grown += sizeOf(r)
	} else {
		t.deleted[r.partition] = r.offset + 1
	}

	if len(windows) == 0 {
		delete(t.rows, id)
	} else {
		t.rows[id] = windows
	}
	return grown
}
