//go:build linux

package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// verdict is what reading a topic back found.
type verdict struct {
	acked, lost, duplicated, disordered int
	examples                            []string
	ends                                []int64 // by partition
}

func (v *verdict) note(count *int, n int, format string, args ...any) {
	*count += n
	if len(v.examples) < 4 {
		v.examples = append(v.examples, fmt.Sprintf(format, args...))
	}
}

func (v *verdict) String() string { return strings.Join(v.examples, "; ") }

// verify reads the topic from its start and compares it with what was acknowledged. Each record must be there once, at
// its offset, in its producer's order.
func verify(ctx context.Context, addrs []string, l *ledger) (*verdict, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	client, err := kgo.NewClient(append(dial(addrs...), kgo.ConsumeTopics(l.topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	listed, err := kadm.NewClient(client).ListEndOffsets(ctx, l.topic)
	if err == nil {
		err = listed.Error()
	}
	if err != nil {
		return nil, fmt.Errorf("list the ends of %s: %w", l.topic, err)
	}
	v := &verdict{acked: l.acked, ends: make([]int64, partitions)}
	left := 0
	listed.Each(func(o kadm.ListedOffset) {
		v.ends[o.Partition] = o.Offset
		if o.Offset > 0 {
			left++
		}
	})
	var seen [producers][partitions][]int // how often each record was read
	var next [producers][partitions]int
	for p := range producers {
		for q := range partitions {
			seen[p][q] = make([]int, len(l.offsets[p][q]))
		}
	}
	for left > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("read %s back: %w", l.topic, err)
		}
		for it := fetches.RecordIter(); !it.Done(); {
			r := it.Next()
			if r.Offset == v.ends[r.Partition]-1 {
				left--
			}
			producer, partition, seq, ok := parseValue(r.Value)
			if producer == outsider && ok {
				continue
			}
			if !ok || partition != int(r.Partition) || producer >= producers || seq >= len(seen[producer][partition]) {
				v.note(&v.disordered, 1, "%s-%d holds a record at offset %d that nobody sent there", l.topic, r.Partition,
					r.Offset)
				continue
			}
			seen[producer][partition][seq]++
			switch at := l.offsets[producer][partition][seq]; {
			case seen[producer][partition][seq] > 1:
				v.note(&v.duplicated, 1, "%s-%d: record %d of producer %d is there again, at offset %d; acknowledged at %d",
					l.topic, partition, seq, producer, r.Offset, at)
			case at >= 0 && at != r.Offset:
				v.note(&v.disordered, 1, "%s-%d: record %d of producer %d is at offset %d, acknowledged was %d", l.topic,
					partition, seq, producer, r.Offset, at)
			case seq < next[producer][partition]:
				v.note(&v.disordered, 1, "%s-%d: record %d of producer %d comes after record %d", l.topic, partition, seq,
					producer, next[producer][partition]-1)
			}
			next[producer][partition] = max(next[producer][partition], seq+1)
		}
	}
	for p := range producers {
		for q := range partitions {
			for seq, n := range seen[p][q] {
				if at := l.offsets[p][q][seq]; n == 0 && at >= 0 {
					v.note(&v.lost, 1, "%s-%d: record %d of producer %d, acknowledged at offset %d, is not there", l.topic,
						q, seq, p, at)
				}
			}
		}
	}
	return v, nil
}
