package keys

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/lookup"
)

// The delays between attempts to reach a leader.
const (
	firstRetryDelay = 50 * time.Millisecond
	maxRetryDelay   = time.Second
)

// search is one call of Last or Each.
type search struct {
	cl      *client.Client
	topic   string
	forms   [][]lookup.Form
	matcher *lookup.Matcher
	o       Options
	each    func(key int, r *kgo.Record) error // nil in Last
	account *budget.Account                    // for the records that Last keeps

	topicID    [16]byte
	partitions []*partition
}

func newSearch(cl *client.Client, topic string, keys []Key, o Options) *search {
	forms := client.Map(keys, func(k Key) []lookup.Form { return k.Forms })
	return &search{cl: cl, topic: topic, forms: forms, matcher: lookup.NewMatcher(forms), o: o}
}

// run searches until every partition is done. The leaders come first, because they are quick.
func (s *search) run(ctx context.Context) error {
	if _, err := records.Readable(ctx, []records.Span{{Topic: s.topic}}); err != nil || len(s.forms) == 0 {
		return err
	}

	if err := s.askLeaders(ctx); err != nil {
		return err
	}
	for slices.ContainsFunc(s.partitions, func(p *partition) bool { return p.step != done }) {
		if err := s.scan(ctx); err != nil {
			return err
		}
		if err := s.askLeaders(ctx); err != nil {
			return err
		}
	}

	records.NoteHeld(client.Map(s.partitions, func(p *partition) records.Span {
		return records.Span{Topic: s.topic, Partition: p.index, Next: p.end, Held: p.held}
	}), s.o.Note)
	return nil
}

// askLeaders asks until no leader has anything left to search. It gives up if none has answered for the client's timeout.
func (s *search) askLeaders(ctx context.Context) error {
	delays := backoff.New(firstRetryDelay, maxRetryDelay)
	deadline := time.Now().Add(s.cl.Timeout)
	knowsLeaders := false

	for s.partitions == nil || len(s.at(asking)) > 0 {
		var err error
		if !knowsLeaders {
			err = s.findLeaders(ctx)
		}

		hasAnswers := false
		if err == nil {
			hasAnswers, err = s.ask(ctx)
		}
		knowsLeaders = err == nil

		if hasAnswers {
			deadline = time.Now().Add(s.cl.Timeout)
		}
		if len(s.at(asking)) > 0 {
			s.report()
		}

		retry, isRetry := errors.AsType[*retryError](err)
		switch {
		case err == nil:
			delays.Reset()
		case !isRetry:
			return err
		case time.Now().After(deadline) || !delays.Wait(ctx):
			return s.failure(ctx, retry)
		}
	}
	return nil
}

// findLeaders asks for the topic's partitions. A cached answer would miss the keys in a partition that was just added.
func (s *search) findLeaders(ctx context.Context) error {
	described, err := client.Persist(ctx, s.cl, func() (*kmsg.MetadataResponseTopic, error) {
		return fetch.Describe(ctx, s.cl, s.topic)
	})
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition) && s.partitions == nil:
		return client.MissingTopic(ctx, s.cl, s.topic)
	case err != nil:
		return s.classify(wholeTopic, err)
	case s.partitions == nil:
		if err := s.choosePartitions(len(described.Partitions)); err != nil {
			return err
		}
		s.topicID = described.TopicID
	case described.TopicID != s.topicID:
		return failure.Wrap(fetch.ErrRecreated, "could not search topic %s", s.topic)
	}

	byIndex := make(map[int32]*kmsg.MetadataResponseTopicPartition, len(described.Partitions))
	for i := range described.Partitions {
		byIndex[described.Partitions[i].Partition] = &described.Partitions[i]
	}
	for _, p := range s.partitions {
		p.leader = -1
		if d := byIndex[p.index]; d != nil {
			p.leader, p.leaderEpoch = d.Leader, d.LeaderEpoch
		}
	}
	return nil
}

// choosePartitions sets the partitions to search in a topic that has count of them.
func (s *search) choosePartitions(count int) error {
	if s.o.Spans != nil {
		s.partitions = client.Map(s.o.Spans, partitionWithin)
		return nil
	}

	for _, index := range s.o.Partitions {
		if index < 0 || int(index) >= count {
			return failure.MissingPartition(s.topic, index, count)
		}
	}

	for index := range int32(count) {
		if len(s.o.Partitions) == 0 || slices.Contains(s.o.Partitions, index) {
			s.partitions = append(s.partitions, newPartition(index))
		}
	}
	return nil
}

// at returns the partitions whose next step is this one.
func (s *search) at(next step) []*partition {
	return slices.DeleteFunc(slices.Clone(s.partitions), func(p *partition) bool { return p.step != next })
}

// match returns the indexes of the keys that a record has.
func (s *search) match(r *kgo.Record) []int {
	return s.matcher.Match(r.Key, func(name string) bool {
		return slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == name })
	})
}

// take passes on a record that was found, or keeps it if it is the last one of its key so far.
func (s *search) take(p *partition, r *kgo.Record) error {
	keys := s.match(r)
	if s.each != nil && len(keys) > 0 {
		if err := s.refuse(r); err != nil {
			return err
		}
		return s.each(keys[0], records.Detach(r))
	}

	for _, key := range keys {
		old := p.last[key]
		if old != nil && old.Offset >= r.Offset {
			continue
		}

		if old != nil {
			s.account.Release(records.Size(old))
		}
		if err := s.account.Charge("the records of the keys", records.Size(r)); err != nil {
			return err
		}
		p.keep(key, records.Detach(r))
	}
	return nil
}

// advance notes that a partition has been searched from an offset on, and chooses its next step.
func (s *search) advance(p *partition, reached int64) {
	p.before = reached
	if reached > max(p.from, p.start) && (s.each != nil || p.found < len(s.forms)) {
		return
	}

	if s.each == nil && s.o.Spans == nil && p.mayBeOvertaken() {
		p.beginPass(p.end)
	} else {
		p.step = done
	}
}

// report calls Progress.
func (s *search) report() {
	if s.o.Progress == nil {
		return
	}

	var left, total int64
	for _, p := range s.partitions {
		total += p.end - p.start
		if p.step != done && p.before != lookup.FromEnd {
			left += max(p.before-max(p.from, p.start), 0)
		}
	}
	s.o.Progress(total-left, total)
}

// wholeTopic is the partition of an error that concerns all of them.
const wholeTopic = -1

// retryError is an error that may pass by itself.
type retryError struct {
	partition int32
	err       error
}

func (e *retryError) Error() string { return e.err.Error() }

// classify returns a *retryError, or the failure for an error that ends the search.
func (s *search) classify(partition int32, err error) error {
	if errclass.IsTransient(err) && !errors.Is(err, kgo.ErrClientClosed) {
		return &retryError{partition, err}
	}
	return records.WrapRead(err, []string{s.topic}, "could not search topic %s", s.topic)
}

// failure returns the failure for an error that has not passed in time.
func (s *search) failure(ctx context.Context, e *retryError) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}

	f := failure.Wrap(e.err, "could not search topic %s", s.topic)
	if f.Code != failure.CodeUnreachable {
		f.Code = failure.CodeTimeout
	}
	if e.partition != wholeTopic {
		f.What = fmt.Sprintf("could not search partition %d of topic %s", e.partition, s.topic)
		f.Try = fmt.Sprintf("klamm explain %s:%d", s.topic, e.partition)
	}
	return f
}
