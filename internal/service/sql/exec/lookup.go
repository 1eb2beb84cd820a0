package exec

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/sql/plan"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// keepUnused is how long the copy of a table stays without a lookup, and how long a table counts as too large.
const keepUnused = 10 * time.Minute

var errTableTooLarge = errors.New("the table does not fit the cache")

// TableCache keeps the rows of tables in memory, so that a lookup by key only reads what was written since the one before it. It
// is safe for concurrent use. Users share it, so the caller has to check each one's right to read a table.
type TableCache struct {
	limit   int64
	used    atomic.Int64
	account *budget.Account

	mu     sync.Mutex // guards tables and their lastUse
	tables map[tableID]*cachedTable
}

// tableID changes when a table is declared again, and when its topic is created again.
type tableID struct {
	source *plan.Source
	topic  [16]byte
}

type cachedTable struct {
	lastUse  time.Time
	tooLarge atomic.Bool
	// turn has a token while somebody uses what follows. It is no mutex, because its holder waits for the brokers.
	turn chan struct{}
	rows map[string][]cachedRow // by key; one for each window
	next map[int32]int64
	size int64
}

type cachedRow struct {
	types.Row
	start, end int64
	partition  int32
	offset     int64
}

// NewTableCache returns a cache for rows of up to some bytes in all. A table that does not fit is read for each lookup.
// It charges memory for as long as the process runs.
func NewTableCache(bytes int64, memory *budget.Pool) *TableCache {
	return &TableCache{limit: bytes, account: memory.Open(), tables: map[tableID]*cachedTable{}}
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
		t = &cachedTable{turn: make(chan struct{}, 1), rows: map[string][]cachedRow{}, next: map[int32]int64{}}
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
	c.used.Add(-t.size)
	c.account.Release(t.size)
	t.rows, t.size = nil, 0
	t.tooLarge.Store(true)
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

// lookUp returns the current rows of some keys of a table. Its error is errTableTooLarge if the caller has to scan the table.
func (p *puller) lookUp(s *plan.Step, keys []types.Row) (found []types.Row, err error) {
	t := p.Tables.open(tableID{s.Source, p.topics.ID(s.Source.Topic)})
	if t == nil {
		return nil, errTableTooLarge
	}
	spans, err := p.topics.Spans(p.ctx, s.Source.Topic, Everything())
	if err != nil {
		return nil, err
	}
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-p.ctx.Done():
		return nil, context.Cause(p.ctx)
	}
	if err := p.catchUp(t, s, spans); err != nil {
		return nil, err
	}
	for _, key := range keys {
		for _, r := range t.rows[string(types.AppendRow(nil, key))] {
			// Retention deletes old windows without a tombstone.
			if !slices.ContainsFunc(spans, func(s records.Span) bool { return s.Partition == r.partition && s.First > r.offset }) {
				found = append(found, r.Row)
			}
		}
	}
	return found, nil
}

// catchUp reads the records that a copy lacks.
func (p *puller) catchUp(t *cachedTable, s *plan.Step, spans []records.Span) error {
	if t.tooLarge.Load() {
		return errTableTooLarge
	}
	whole := plan.Step{Source: s.Source, Width: s.Width}
	for i := range s.Width {
		whole.Used = append(whole.Used, i)
	}
	r, missing := p.newReader(&whole), slices.Clone(spans)
	for i, span := range missing {
		missing[i].Start = min(max(span.Start, t.next[span.Partition]), span.End)
	}
	err := p.topics.Read(p.ctx, missing, func(record *kgo.Record) error {
		k, row, ok, err := p.decode(r, record)
		if err != nil {
			return err
		}
		if t.next[record.Partition] = record.Offset + 1; !ok || record.Key == nil {
			return nil
		}
		if !p.Tables.grow(t, t.put(k, cachedRow{row, k.Start, k.End, record.Partition, record.Offset})) {
			p.Tables.drop(t)
			return errTableTooLarge
		}
		return nil
	})
	for _, span := range missing {
		if err == nil { // the markers of transactions follow the last record
			t.next[span.Partition] = max(t.next[span.Partition], span.End)
		}
	}
	return err
}

// put replaces the row of a key and a window, or deletes it if the new one is nil. It returns by how much the table has grown.
func (t *cachedTable) put(k Key, r cachedRow) (grown int64) {
	id := string(types.AppendRow(nil, k.Values))
	sizeOf := func(r cachedRow) int64 { return int64(2*entrySize + len(id) + types.RowSize(r.Row)) }
	windows := t.rows[id]
	for i, old := range slices.Backward(windows) {
		if old.start == r.start && old.end == r.end {
			windows, grown = slices.Delete(windows, i, i+1), -sizeOf(old)
			break
		}
	}
	if r.Row != nil {
		windows, grown = append(windows, r), grown+sizeOf(r)
	}
	if t.rows[id] = windows; len(windows) == 0 {
		delete(t.rows, id)
	}
	return grown
}
