package contest

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/bench/internal/nexmark"
)

const (
	// Partitions is the number of partitions of each topic.
	Partitions = 4
	// eventsPerMilli is the rate in event time.
	eventsPerMilli = 10
	// Bids go to this many of the latest auctions, from this many of the latest persons, as in Nexmark's defaults.
	openAuctions  = 100
	activePersons = 1000
)

// filler gives the events about Nexmark's sizes: 100 bytes for a bid, 200 for a person and 500 for an auction.
var filler = strings.Repeat("lorem ipsum ", 40)

func (c *Contest) newRecord(topic string, e nexmark.Event, at time.Time) *kgo.Record {
	value, _ := c.encode(e) // it cannot fail
	return &kgo.Record{Topic: topic, Key: binary.BigEndian.AppendUint64(nil, uint64(e.ID)), Value: value, Timestamp: at}
}

// writeAll produces the records that next returns for 0 to n-1, except nil.
func (c *Contest) writeAll(ctx context.Context, n int, next func(i int) *kgo.Record) error {
	failure := kgo.AbortingFirstErrPromise(c.cl)
	for i := range n {
		if r := next(i); r != nil {
			c.cl.Produce(ctx, r, failure.Promise())
		}
	}
	if err := c.cl.Flush(ctx); err != nil {
		return err
	}
	return failure.Err()
}

// Input writes the topics that a query reads of some events, unless they exist. It returns their names, and how many records they have.
func (c *Contest) Input(ctx context.Context, q Query, events int) (topics []string, records int, err error) {
	kinds := []string{"bids"}
	if q.Sellers {
		kinds = []string{"auctions", "persons"}
	}
	topicOf := map[string]string{}
	for _, kind := range kinds {
		topicOf[kind] = fmt.Sprint(kind, "-", events)
		topics = append(topics, topicOf[kind])
	}
	if !c.written[topics[0]] {
		c.written[topics[0]] = true
		if err := c.writeEvents(ctx, events, topicOf); err != nil {
			return nil, 0, err
		}
	}
	ends, err := c.Admin.ListEndOffsets(ctx, topics...)
	ends.Each(func(end kadm.ListedOffset) { records += int(end.Offset) })
	return topics, records, err
}

// writeEvents generates n persons, auctions and bids in the ratio 1 to 3 to 46. It writes each to the topic that topicOf returns
// for its kind, unless that is empty.
func (c *Contest) writeEvents(ctx context.Context, n int, topicOf map[string]string) error {
	rng := rand.New(rand.NewPCG(1, 1))
	start := time.Now().Add(-24 * time.Hour).Truncate(time.Minute)
	var persons, auctions int64
	recent := func(count, among int64) int64 { return count - rng.Int64N(min(count, among)) }
	record := func(kind string, e nexmark.Event, at time.Time) *kgo.Record {
		if topicOf[kind] == "" {
			return nil
		}
		return c.newRecord(topicOf[kind], e, at)
	}
	return c.writeAll(ctx, n, func(i int) *kgo.Record {
		at := start.Add(time.Duration(i/eventsPerMilli) * time.Millisecond)
		switch {
		case i%50 == 0:
			persons++
			// Earlier than the person's first auction, so that no join depends on how a tie is broken.
			return record("persons", nexmark.Event{ID: persons, Kind: rng.Int64N(6), Text: filler[:168]}, at.Add(-time.Millisecond))
		case i%50 <= 3:
			auctions++
			return record("auctions", nexmark.Event{
				ID: auctions, Person: recent(persons, activePersons), Price: rng.Int64N(1e6), Kind: rng.Int64N(5), Text: filler[:468],
			}, at)
		}
		return record("bids", nexmark.Event{
			ID: recent(auctions, openAuctions), Person: recent(persons, activePersons), Price: rng.Int64N(1e6), Text: filler[:68],
		}, at)
	})
}

// WriteKeys writes n different keys in random order, with values of 100 bytes that do not compress.
func (c *Contest) WriteKeys(ctx context.Context, topic string, n int) error {
	rng := rand.NewChaCha8([32]byte{})
	text := make([]byte, 68)
	return c.writeAll(ctx, n, func(int) *kgo.Record {
		_, _ = rng.Read(text) // it cannot fail
		for i := range text {
			text[i] &= 0x7f
		}
		return c.newRecord(topic, nexmark.Event{ID: int64(rng.Uint64()), Text: string(text)}, time.Now())
	})
}
