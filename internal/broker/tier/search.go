package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// search looks for records by their timestamps. It skips the pages, extents and chunks that have none of interest, and
// unlike a read, it waits for the store.
type search struct {
	reader    *reader
	partition *replica.Partition
	waiter    *replica.Waiter

	from, to int64 // the offsets to search
	least    int64 // the least timestamp of interest; visit may raise it
	backward bool
	// visit gets each batch that may have a record of interest.
	visit func(record.Batch) error
}

// errFound ends a search.
var errFound = errors.New("found")

// OffsetForTime implements replica.Remote.
func (r *reader) OffsetForTime(ctx context.Context, p *replica.Partition, tier *metadata.Tier, ms, limit int64) (
	replica.Found, error) {
	found := replica.NotFound
	s := &search{reader: r, partition: p, from: tier.Start, to: limit, least: ms}
	s.visit = func(batch record.Batch) error {
		return s.eachRecord(batch, func(offset, timestamp int64) error {
			found = replica.Found{Offset: offset, Timestamp: timestamp, Epoch: batch.LeaderEpoch()}
			return errFound
		})
	}

	err := s.run(ctx, tier)
	return found, err
}

// MaxTimestamp implements replica.Remote.
func (r *reader) MaxTimestamp(ctx context.Context, p *replica.Partition, tier *metadata.Tier, ms, limit int64) (
	int64, error) {
	// Timestamps mostly grow, so the last chunk rules out all others.
	greatest := int64(-1)
	s := &search{reader: r, partition: p, from: tier.Start, to: limit, least: ms, backward: true}
	raise := func(_, timestamp int64) error {
		greatest, s.least = timestamp, timestamp+1
		return nil
	}
	s.visit = func(batch record.Batch) error {
		if batch.BaseOffset() >= s.from {
			return raise(-1, batch.MaxTimestamp())
		}
		return s.eachRecord(batch, raise)
	}

	err := s.run(ctx, tier)
	return greatest, err
}

func (s *search) run(ctx context.Context, tier *metadata.Tier) error {
	s.waiter = replica.NewWaiter()
	m, err := await(ctx, s.waiter, func() (*tiering.Manifest, error) { return s.reader.manifest(s.partition, tier, s.waiter) })
	if err == nil {
		err = s.extents(ctx, m.All())
	}

	if errors.Is(err, errFound) {
		err = nil
	}
	return s.reader.report(s.partition, err)
}

func (s *search) extents(ctx context.Context, extents []tiering.Extent) error {
	for _, e := range inOrder(extents, s.backward) {
		if !s.wants(e.Base, e.End, e.MaxTimestamp) {
			continue
		}

		step := s.extent
		if e.IsPage() {
			step = s.page
		}
		if err := step(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

func (s *search) page(ctx context.Context, page tiering.Extent) error {
	extents, err := await(ctx, s.waiter, func() ([]tiering.Extent, error) { return s.reader.page(page, s.waiter) })
	if err != nil {
		return err
	}
	return s.extents(ctx, extents)
}

func (s *search) extent(ctx context.Context, e tiering.Extent) error {
	meta, err := await(ctx, s.waiter, func() (*tiering.Meta, error) { return s.reader.meta(e, s.waiter) })
	if err != nil {
		return err
	}

	for _, c := range inOrder(meta.Chunks, s.backward) {
		if !s.wants(c.Base, c.End, c.MaxTimestamp) {
			continue
		}
		if err := s.chunk(ctx, location{extent: e, meta: meta, chunk: c}); err != nil {
			return err
		}
	}
	return nil
}

func (s *search) chunk(ctx context.Context, at location) error {
	request := s.reader.chunkRequest(at)
	it, err := await(ctx, s.waiter, func() (*item, error) { return s.reader.chunks.get(request, s.waiter) })
	if err != nil {
		return err
	}
	defer it.Release()
	it.finish()

	for rest := it.value.(*chunk).data; len(rest) > 0; {
		batch, after, _ := record.Next(rest) // newChunk has checked them
		rest = after

		if s.wants(batch.BaseOffset(), batch.NextOffset(), batch.MaxTimestamp()) {
			if err := s.visit(batch); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *search) wants(base, end, maxTimestamp int64) bool {
	return end > s.from && base < s.to && maxTimestamp >= s.least
}

// eachRecord calls f for the records of a batch that are of interest.
func (s *search) eachRecord(batch record.Batch, f func(offset, timestamp int64) error) error {
	if batch.TimestampType() == record.LogAppendTime {
		return f(max(batch.BaseOffset(), s.from), batch.MaxTimestamp())
	}

	limit, erased := record.OutputLimit(s.partition.Log().Options().MaxMessageBytes), s.partition.Erased()
	return batch.Each(s.reader.engine.cfg.Codecs, limit, func(r record.Record) error {
		if r.Offset < s.from || r.Timestamp < s.least || erased.Has(r.Offset, batch.LeaderEpoch()) {
			return nil
		}
		return f(r.Offset, r.Timestamp)
	})
}

// await calls get until it no longer returns errLoading.
func await[T any](ctx context.Context, w *replica.Waiter, get func() (T, error)) (T, error) {
	for {
		value, err := get()
		if !errors.Is(err, errLoading) {
			return value, err
		}

		select {
		case <-w.Ready():
		case <-ctx.Done():
			return value, fmt.Errorf("the store has not answered in time: %w", ctx.Err())
		}
	}
}

func inOrder[T any](list []T, backward bool) []T {
	if backward {
		list = slices.Clone(list)
		slices.Reverse(list)
	}
	return list
}
