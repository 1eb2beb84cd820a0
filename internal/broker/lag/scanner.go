package lag

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

const (
	// nearEnd is how many offsets at the end of a tiered partition are read from the store, because they may all be markers and
	// aborted records. Earlier ones count as records, and the manifest estimates their timestamps.
	nearEnd = 1000
	// maxCounted is the number of offsets above which they are not read to count their records.
	maxCounted = 10_000
	// sameTime is how far apart the timestamps of a batch may be for the first to stand for all.
	sameTime = time.Second
)

// scanner reads one partition for one answer. It holds the bounds as they were at its creation.
type scanner struct {
	partition          *replica.Partition
	epoch              int32
	cache              *scanCache
	start, stable, end int64
	localStart         int64 // earlier records are only in the store

	// last is the latest scan that has found a record. Offsets come in descending order, and many may be in one batch.
	last     scan
	lastFrom int64
}

// scan is what is known about the records from some offset on.
type scan struct {
	next      int64 // the offset up to which the log was read
	records   int64 // how many were found
	timestamp int64 // of the first one
	sameFrom  int64 // offsets from here on have the same first timestamp
}

// newScanner returns nil unless this broker leads the partition, and knows its end.
func (s *Surveyor) newScanner(topic wire.UUID, index int32) *scanner {
	p, err := s.cfg.Replicas.PartitionByID(topic, index)
	if err != nil {
		return nil
	}
	epoch, leads := p.Leading()
	if !leads || !p.CaughtUp() || p.Log().Failed() != nil {
		return nil
	}

	// Each of these only grows, so reading them in this order keeps them in order.
	start := p.Start()
	stable := max(p.LastStable(), start)
	end := max(p.HighWatermark(), stable)

	return &scanner{
		partition:  p,
		epoch:      epoch,
		cache:      &s.scans,
		start:      start,
		stable:     stable,
		end:        end,
		localStart: p.Log().Bounds().Start,
	}
}

// timestamp returns the timestamp of the first record from an offset on, or one of the values in answer.go.
func (s *scanner) timestamp(ctx context.Context, offset int64) int64 {
	from := max(offset, s.start)
	switch {
	case from >= s.end:
		return noRecord
	case from < s.localStart && s.end-from > nearEnd:
		return s.timestampAt(from)
	case s.last.records > 0 && s.last.sameFrom <= from && from <= s.lastFrom:
		return s.last.timestamp
	}

	found, complete := s.read(ctx, from, 1)
	switch {
	case found.records > 0:
		s.last, s.lastFrom = found, from
		return found.timestamp
	case complete:
		return noRecord
	}

	return notScanned
}

// timestampOfKnown is timestamp for an offset after which there is a record.
func (s *scanner) timestampOfKnown(ctx context.Context, offset int64) int64 {
	return max(s.timestamp(ctx, offset), notRead)
}

// openTimestamp returns the timestamp of the first record of the oldest open transaction.
func (s *scanner) openTimestamp(ctx context.Context) int64 {
	if ctx.Err() != nil {
		return notRead
	}

	return s.timestampAt(s.stable)
}

// count returns the number of committed records from an offset on. If that takes too long, it counts the remaining offsets, of
// which some may be markers.
func (s *scanner) count(ctx context.Context, offset int64) int64 {
	from := max(offset, s.start)
	if from >= s.stable {
		return 0
	}
	if s.stable-from > maxCounted || from < s.localStart {
		return s.stable - from
	}

	found, _ := s.read(ctx, from, maxCounted)
	return found.records + max(s.stable-found.next, 0)
}

// read continues the scan from an offset until it has found enough records, and reports whether it has reached that or the end.
func (s *scanner) read(ctx context.Context, from, enough int64) (found scan, complete bool) {
	// A reader after the last stable offset does not wait for transactions.
	committed := from <= s.stable
	limit := s.end
	if committed {
		limit = s.stable
	}

	key := scanKey{s.partition.TopicID(), s.partition.Index(), s.epoch, from, committed}
	found, cached := s.cache.get(key)
	if !cached {
		found.next = from
	}

	before := found
	for found.next < limit && found.records < enough && ctx.Err() == nil {
		if !s.readBatch(ctx, &found, committed) {
			break
		}
	}
	if found != before {
		s.cache.put(key, found)
	}

	return found, found.next >= limit || found.records >= enough
}

// readBatch adds the next batch to a scan. It returns false if the batch cannot be read; the log reports why.
func (s *scanner) readBatch(ctx context.Context, to *scan, committed bool) bool {
	query := replica.ReadQuery{
		Offset:       to.next,
		MaxBytes:     record.HeaderSize,
		MinOne:       true,
		Committed:    committed,
		LeaderEpoch:  s.epoch,
		FetchedEpoch: -1,
	}
	var result replica.ReadResult
	defer result.Data.Release()
	if err := s.partition.ReadWhenLoaded(ctx, &query, &result); err != nil {
		return false
	}

	if result.Data.Len() == 0 { // compaction has removed the rest
		end := result.HighWatermark
		if committed {
			end = result.LastStable
		}

		advanced := end > to.next
		to.next = max(to.next, end)
		return advanced
	}

	batch, _, err := record.Next(result.Data.Bytes())
	if err != nil || batch.NextOffset() <= to.next {
		return false
	}

	if n := s.partition.CountFrom(batch, to.next); n > 0 && !batch.IsControl() && !isAborted(batch, result.Aborted) {
		if to.records == 0 {
			to.timestamp, to.sameFrom = s.firstTimestamp(batch, to.next)
		}
		to.records += n
	}

	to.next = batch.NextOffset()
	return true
}

// isAborted takes the aborted transactions that a read of this one batch has returned.
func isAborted(batch record.Batch, aborted []commitlog.AbortedTxn) bool {
	return batch.IsTransactional() && slices.ContainsFunc(aborted, func(t commitlog.AbortedTxn) bool {
		return t.Producer == batch.ProducerID() && t.First <= batch.BaseOffset()
	})
}

// firstTimestamp returns the timestamp of the first record of a batch from an offset on, and the lowest offset for which
// that holds too.
func (s *scanner) firstTimestamp(batch record.Batch, from int64) (ms, sameFrom int64) {
	first, last := batch.BaseTimestamp(), batch.MaxTimestamp()
	switch {
	case batch.TimestampType() == record.LogAppendTime:
		return last, batch.BaseOffset()
	case !batch.HasDeleteHorizon() && last-first <= sameTime.Milliseconds():
		return max(first, noTimestamp), batch.BaseOffset()
	}

	if ms = s.timestampAt(from); ms == notRead {
		ms = max(last, noTimestamp)
	}
	return ms, from
}

func (s *scanner) timestampAt(offset int64) int64 {
	ms, err := s.partition.TimestampAt(offset)
	if err != nil {
		return notRead
	}

	return max(ms, noTimestamp)
}

const (
	// A generation of the cache ends after generationTime, or when it has generationSize scans.
	generationTime = 5 * time.Minute
	generationSize = 100_000
)

// scanKey identifies a scan. Below the high watermark, a log does not change while its leader stays the same, except by
// compaction, which leaves a timestamp at most too old.
type scanKey struct {
	topic     wire.UUID
	index     int32
	epoch     int32
	from      int64
	committed bool
}

// scanCache keeps the scans that were used in this generation or the last, so that a group that stands still costs one read.
type scanCache struct {
	mu            sync.Mutex // guards the rest
	current, last map[scanKey]scan
	began         time.Time
}

func (c *scanCache) get(key scanKey) (scan, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if found, ok := c.current[key]; ok {
		return found, true
	}

	found, ok := c.last[key]
	if ok {
		c.store(key, found)
	}
	return found, ok
}

func (c *scanCache) put(key scanKey, found scan) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.store(key, found)
}

// store adds a scan to the current generation. mu is held.
func (c *scanCache) store(key scanKey, found scan) {
	if c.current == nil || len(c.current) >= generationSize || time.Since(c.began) >= generationTime {
		c.last = c.current
		c.current = map[scanKey]scan{}
		c.began = time.Now()
	}

	c.current[key] = found
}
