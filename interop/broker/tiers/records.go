//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// content is the committed records of a topic.
type content struct {
	// sums has, for each partition, the checksum of each prefix of its records. The first prefix is empty.
	sums [partitions][]uint32
	// keys counts how often each key occurs.
	keys map[string]int
}

// read returns what franz-go finds in a topic that has no open transaction.
func (c *cluster) read(ctx context.Context, topic string) (*content, error) {
	found := &content{keys: map[string]int{}}
	for i := range found.sums {
		found.sums[i] = []uint32{0}
	}
	return found, c.each(ctx, topic, found.add)
}

// each calls f with the committed records of a topic, up to its present end. It waits for open transactions.
func (c *cluster) each(ctx context.Context, topic string, f func(*kgo.Record)) error {
	ends, err := c.client.Admin.ListEndOffsets(ctx, topic)
	if err := errors.Join(err, ends.Error()); err != nil {
		return err
	}
	reading := map[int32]int64{}
	ends.Each(func(end kadm.ListedOffset) {
		if end.Offset > 0 {
			reading[end.Partition] = end.Offset
		}
	})

	reader, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(c.bootstrap, ",")...),
		kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), // each partition ends with one
	)
	if err != nil {
		return err
	}
	defer reader.Close()

	for len(reading) > 0 {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read %s: %w", topic, err)
		}
		for r := range fetches.RecordsAll() {
			if !r.Attrs.IsControl() {
				f(r)
			}
			if r.Offset+1 >= reading[r.Partition] {
				delete(reading, r.Partition)
			}
		}
	}
	return nil
}

func (c *content) add(r *kgo.Record) {
	sums := c.sums[r.Partition]
	text := fmt.Appendf(nil, "%d %s %s", r.Offset, r.Key, r.Value)
	c.sums[r.Partition] = append(sums, crc32.Update(sums[len(sums)-1], crc32.IEEETable, text))

	key := string(r.Key)
	if string(r.Value) != strings.Repeat(key+" ", 1000) {
		key += " with a wrong value"
	}
	c.keys[key]++
}

// checkTransactions expects each record of the committed transactions once, and nothing else.
func (c *content) checkTransactions(committed map[int]bool) error {
	for number := range committed {
		for i := range recordsInTransaction {
			if key := fmt.Sprintf("%d:%d", number, i); c.keys[key] != 1 {
				return fmt.Errorf("the committed record %s is there %d times", key, c.keys[key])
			}
		}
	}
	if extra := len(c.keys) - len(committed)*recordsInTransaction; extra != 0 {
		return fmt.Errorf("%d records of aborted transactions are visible", extra)
	}
	return nil
}

// sum returns the counts and checksums as a client reports them.
func (c *content) sum() string {
	var pairs []string
	for _, sums := range c.sums {
		pairs = append(pairs, fmt.Sprintf("%d:%d", len(sums)-1, sums[len(sums)-1]))
	}
	return strings.Join(pairs, " ")
}

// checkPrefix expects that a client's sum covers the beginning of each partition.
func (c *content) checkPrefix(sum string) error {
	for partition, pair := range strings.Fields(sum) {
		var count int
		var crc uint32
		_, err := fmt.Sscanf(pair, "%d:%d", &count, &crc)
		if sums := c.sums[partition]; err != nil || count >= len(sums) || sums[count] != crc {
			return fmt.Errorf("the sum %s does not match the first records of partition %d", pair, partition)
		}
	}
	return nil
}
