package sharemember

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/record"
)

// Memory accounts for what Fetch decodes, which is one batch at a time. Its methods may wait.
type Memory interface {
	kgo.Decompressor
	// Keep ends a batch. Unless it fails, Fetch will return these records of it.
	Keep(records []*kgo.Record) error
}

type unlimited struct{ kgo.Decompressor }

// Keep implements Memory.
func (unlimited) Keep([]*kgo.Record) error { return nil }

// decode returns copies of the acquired records of a partition. With an error, it returns those before the batch that failed.
func (s *session) decode(topic string, p *kmsg.ShareFetchResponseTopicPartition) (records []*kgo.Record, _ error) {
	if err := errorOf(p.ErrorCode, p.ErrorMessage); err != nil || len(p.AcquiredRecords) == 0 {
		return nil, err
	}

	slices.SortFunc(p.AcquiredRecords, func(a, b acquired) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	ranges := p.AcquiredRecords
	memory := s.m.o.Memory

	// Given several batches, the library would hide that it could not decompress a later one.
	for rest := p.Records; len(rest) >= record.PeekSize && len(ranges) > 0; {
		size, err := record.Peek(rest)
		if err != nil {
			return records, fmt.Errorf("%w: %w", errUnreadable, err)
		}
		if size > len(rest) {
			break
		}

		options := kgo.ProcessFetchPartitionOpts{Offset: ranges[0].FirstOffset, Topic: topic, Partition: p.Partition}
		batch := &kmsg.FetchResponseTopicPartition{Partition: p.Partition, RecordBatches: rest[:size]}
		decoded, next := kgo.ProcessFetchPartition(options, batch, memory, nil)

		var kept []*kgo.Record
		for _, r := range decoded.Records {
			ranges = endingFrom(ranges, r.Offset)
			if decoded.Err == nil && len(ranges) > 0 && r.Offset >= ranges[0].FirstOffset {
				kept = append(kept, detach(r))
			}
		}
		if err := cmp.Or(decoded.Err, memory.Keep(kept)); err != nil {
			return records, fmt.Errorf("%w: %w", errUnreadable, err)
		}

		records = append(records, kept...)
		ranges = endingFrom(ranges, next)
		rest = rest[size:]
	}

	return records, nil
}

// endingFrom returns the ranges that end at an offset or later.
func endingFrom(ranges []acquired, offset int64) []acquired {
	for len(ranges) > 0 && ranges[0].LastOffset < offset {
		ranges = ranges[1:]
	}
	return ranges
}

// upToLast returns the parts of ranges up to the last of some records.
func upToLast(ranges []acquired, records []*kgo.Record) (parts []acquired) {
	if len(records) == 0 {
		return nil
	}

	last := records[len(records)-1].Offset
	for _, a := range ranges {
		if a.FirstOffset <= last {
			a.LastOffset = min(a.LastOffset, last)
			parts = append(parts, a)
		}
	}
	return parts
}

// detach returns a copy of a record that does not keep its batch in memory.
func detach(r *kgo.Record) *kgo.Record {
	own := *r
	own.Key, own.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
	own.Headers = slices.Clone(r.Headers)
	for i, h := range own.Headers {
		own.Headers[i] = kgo.RecordHeader{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)}
	}

	return &own
}
