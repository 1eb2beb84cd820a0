package loss

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/fetch"
)

const (
	// formatVersion is in each value. Readers ignore a value with another one, which is safe: the job then stays stopped.
	formatVersion = 1
	// The keys of the records are a prefix and the id of a loss. A stop and its acceptance have different keys, so that a
	// job that stores its stop late cannot undo an operator's decision.
	stopPrefix       = "stop/"
	acceptancePrefix = "accepted/"
	// maxPause is how long a reader may pause and still continue. After that, compaction may have removed tombstones.
	maxPause = time.Hour
	// noEpoch is the epoch of no leader.
	noEpoch = -2
)

// entry is the value of a record. An acceptance repeats the stop, so that the topic shows what was lost.
type entry struct {
	Version int `json:"version"`
	Stop
}

// StopLog reads and writes the topic of stops and acceptances. Each call reads only what is new. It has no goroutine, and is
// safe for concurrent use.
type StopLog struct {
	// turn has a value while a call uses the fields below. Unlike with a mutex, a waiting caller can give up.
	turn chan struct{}

	reader   *fetch.Reader // nil unless the last read has found the topic
	lastRead time.Time
	epoch    int32 // of the leader that has answered the last read, or noEpoch
	stops    map[string]Stop
	accepted map[string]bool
}

// NewStopLog returns a stop log that has read nothing yet.
func NewStopLog() *StopLog { return &StopLog{turn: make(chan struct{}, 1)} }

// Stops returns the stops that nobody has accepted, the oldest first.
func (l *StopLog) Stops(ctx context.Context, cl *kgo.Client) (open []Stop, err error) {
	err = l.read(ctx, cl, func() {
		open = slices.DeleteFunc(slices.Collect(maps.Values(l.stops)), func(s Stop) bool { return l.accepted[s.ID] })
	})

	slices.SortFunc(open, func(a, b Stop) int { return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.ID, b.ID)) })
	return open, err
}

// Accept lets jobs continue past the losses of some stops. A stop needs only its ID.
func Accept(ctx context.Context, cl *kgo.Client, stops ...Stop) error {
	var records []change
	for _, s := range stops {
		records = append(records, put(acceptancePrefix, s), change{key: stopPrefix + s.ID})
	}

	return write(ctx, cl, records)
}

func put(prefix string, s Stop) change {
	value, _ := json.Marshal(entry{formatVersion, s}) // plain data
	return change{prefix + s.ID, value}
}

// lookUp returns the id of the stop that has a loss, or covers it. That is "" if there is none.
func (l *StopLog) lookUp(ctx context.Context, cl *kgo.Client, id string) (stop string, isAccepted bool, err error) {
	err = l.read(ctx, cl, func() {
		isAccepted = l.accepted[id]

		for _, s := range l.stops {
			if !l.accepted[s.ID] && (s.ID == id || stop != id && slices.Contains(s.Covers, id)) {
				stop = s.ID
			}
		}
	})

	return stop, isAccepted, err
}

// read catches up with the topic, and then calls use. A topic that does not exist is empty.
func (l *StopLog) read(ctx context.Context, cl *kgo.Client, use func()) error {
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	if err := retry(ctx, "read", func(ctx context.Context) error { return l.catchUp(ctx, cl) }); err != nil {
		return err
	}

	use()
	return nil
}

func (l *StopLog) catchUp(ctx context.Context, cl *kgo.Client) error {
	topic, err := fetch.Describe(ctx, cl, TopicName)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		l.forget()
		return nil
	} else if err != nil {
		return err
	}

	if l.reader == nil || time.Since(l.lastRead) > maxPause || errors.Is(l.reader.Update(topic), fetch.ErrRecreated) {
		l.forget()
		start, err := firstOffset(ctx, cl)
		if err != nil {
			return err
		}

		l.reader = fetch.NewReader(requestTimeout)
		_ = l.reader.Update(topic) // the first one reports no change
		l.reader.Seek(0, start)
	}

	// A new leader's high watermark may still be before acknowledged records, and a fetch would report that as the end.
	if epoch := firstPartition(topic).LeaderEpoch; epoch != l.epoch {
		if err := checkEnd(ctx, cl); err != nil {
			return err
		}
		l.epoch = epoch
	}

	for isAtEnd := false; !isAtEnd; {
		err := l.reader.Fetch(ctx, cl, []int32{0}, 0, func(_ int32, batch fetch.Batch) {
			for _, r := range batch.Records {
				l.apply(r)
			}
			isAtEnd = batch.Next >= batch.End
		})
		if err != nil {
			l.forget() // the topic may have been trimmed or truncated
			return err
		}
	}

	l.lastRead = time.Now()
	return nil
}

func (l *StopLog) forget() {
	l.reader = nil
	l.epoch = noEpoch
	l.stops = map[string]Stop{}
	l.accepted = map[string]bool{}
}

func (l *StopLog) apply(r *kgo.Record) {
	var e entry
	isValid := json.Unmarshal(r.Value, &e) == nil && e.Version == formatVersion

	if id, ok := strings.CutPrefix(string(r.Key), stopPrefix); ok {
		delete(l.stops, id)
		if isValid && e.ID == id {
			l.stops[id] = e.Stop
		}
	}

	if id, ok := strings.CutPrefix(string(r.Key), acceptancePrefix); ok && isValid {
		l.accepted[id] = true
		for _, covered := range e.Covers {
			l.accepted[covered] = true
		}
	}
}
