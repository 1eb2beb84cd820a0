package fetch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/tagged"
)

const (
	// maxSlowdowns limits how often a link doubles its timeout.
	maxSlowdowns = 6
	// minSlowBytes is the least that a slow link asks for. A broker always sends a whole batch.
	minSlowBytes = 32 << 10
	// recoveryTime is how long all responses must have been fast before a link takes back a slowdown.
	recoveryTime = time.Minute

	readCommitted = 1
)

// link fetches from one broker. A timeout alone cannot tell a slow link from a broker that hangs, so after one, a link asks the
// broker something small. If that is answered, it slows down: it waits twice as long for a quarter of the bytes.
//
// One goroutine may use it.
type link struct {
	broker  int32
	timeout time.Duration // before any slowdown

	timedOut  bool
	slowdowns int
	lastSlow  time.Time // when a response last took a good part of its timeout
}

// limits are the sizes of a fetch, and how long it waits for records.
type limits struct {
	inOrder                  bool // as in Options
	maxBytes, partitionBytes int32
	wait                     time.Duration
	rack                     string // lets the leader name a closer replica
	uncommitted              bool
}

// fetch returns a result for each position. If the request fails, all have its error.
func (l *link) fetch(ctx context.Context, cl *kgo.Client, positions []position, lim limits) ([]result, error) {
	positions = slices.Clone(positions)
	for {
		results, err := l.fetchOnce(ctx, cl.Broker(int(l.broker)), positions, lim)

		// This ends, because a position without epochs does not get that error.
		again := false
		for i, r := range results {
			if errors.Is(r.err, errEpochUnknown) {
				positions[i].forgetEpochs()
				again = true
			}
		}
		if !again {
			return results, err
		}
	}
}

func (l *link) fetchOnce(ctx context.Context, broker *kgo.Broker, positions []position, lim limits) ([]result, error) {
	resp, err := l.exchange(ctx, broker, positions, lim)
	if err != nil {
		return slices.Repeat([]result{{err: err}}, len(positions)), err
	}

	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()

	results := make([]result, len(positions))
	index := indexResponse(resp)
	idle := true
	for i := range positions {
		results[i] = positions[i].resultIn(ctx, broker, index)
		idle = idle && results[i].err == nil && results[i].next <= positions[i].next
	}

	if idle && l.slowdowns > 0 { // the broker has not waited
		sleep(ctx, lim.wait)
	}

	return results, nil
}

func (l *link) exchange(ctx context.Context, broker *kgo.Broker, positions []position, lim limits) (*kmsg.FetchResponse, error) {
	if l.timedOut {
		if err := l.ping(ctx, broker); err != nil {
			return nil, fmt.Errorf("broker %d does not answer: %w", l.broker, err)
		}

		l.timedOut = false
		l.slowdowns = min(l.slowdowns+1, maxSlowdowns)
		l.lastSlow = time.Now()
	}

	timeout := l.timeout << l.slowdowns
	q := newRequest(positions, lim)
	if l.slowdowns > 0 {
		q.MaxBytes = min(q.MaxBytes, max(q.MaxBytes>>(2*l.slowdowns), minSlowBytes))

		// The library has its own deadline for the whole response, which only the broker's waiting time extends. A broker that
		// needs no bytes does not wait.
		q.MinBytes = 0
		q.MaxWaitMillis = int32(timeout.Milliseconds())
	}

	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	began := time.Now()
	resp, err := Send(limited, broker, q)
	switch {
	case err == nil:
		l.speedUp(time.Since(began), timeout)
		return resp, kerr.ErrorForCode(resp.ErrorCode)
	case ctx.Err() == nil && (limited.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded)):
		l.timedOut = true
		took := time.Since(began).Round(100 * time.Millisecond)
		return nil, fmt.Errorf("the response of broker %d did not arrive within %s: %w", l.broker, took, ErrSlow)
	}

	return nil, err
}

func (l *link) ping(ctx context.Context, broker *kgo.Broker) error {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()

	_, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, broker)
	return err
}

// speedUp takes back a slowdown if four times the bytes would have arrived well within half the timeout.
func (l *link) speedUp(took, timeout time.Duration) {
	switch {
	case l.slowdowns == 0:
	case took > timeout/32:
		l.lastSlow = time.Now()
	case time.Since(l.lastSlow) > recoveryTime:
		l.slowdowns--
		l.lastSlow = time.Now()
	}
}

func newRequest(positions []position, lim limits) *kmsg.FetchRequest {
	q := kmsg.NewPtrFetchRequest()
	q.MaxBytes = lim.maxBytes
	q.Rack = lim.rack
	if !lim.inOrder {
		q.UnknownTags.Set(tagged.ReadHeld, nil)
	}
	if !lim.uncommitted {
		q.IsolationLevel = readCommitted
	}
	if lim.wait > 0 {
		q.MinBytes = 1
		q.MaxWaitMillis = int32(lim.wait.Milliseconds())
	}

	topics := map[string]int{} // their indexes in the request
	for _, p := range positions {
		t, found := topics[p.topic.Name]
		if !found {
			t = len(q.Topics)
			topics[p.topic.Name] = t
			q.Topics = append(q.Topics, kmsg.FetchRequestTopic{Topic: p.topic.Name, TopicID: p.topic.ID})
		}

		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition = p.partition
		partition.CurrentLeaderEpoch = p.leaderEpoch
		partition.FetchOffset = p.next
		partition.LastFetchedEpoch = p.fetchedEpoch()
		partition.PartitionMaxBytes = lim.partitionBytes
		q.Topics[t].Partitions = append(q.Topics[t].Partitions, partition)
	}

	return q
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
