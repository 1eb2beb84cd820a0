package task

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// Signals are kept among a source's offsets, so that the commit that has their effect also marks them as handled.
const (
	// fieldSignal names the source partition of a signal from the REST API, and the field of its offset that has the signal.
	fieldSignal = "klamm.signal"
	// fieldSignalTopic names the source partition whose offset has the position in each partition of the signal topic.
	fieldSignalTopic = "klamm.signal.topic"
)

// IsSignal reports whether an offset is the worker's record of signals, which the connector does not know.
func IsSignal(o store.Offset) bool {
	return o.Partition[fieldSignal] != nil || o.Partition[fieldSignalTopic] != nil
}

// AddSignal stores a signal, which the first task gets when it next starts.
func (o *SourceOffsets) AddSignal(ctx context.Context, signal []byte) error {
	positions, err := o.primary.Read(ctx, o.spec.Name)
	if err != nil {
		return err
	}

	id := time.Now().UTC().Format("20060102T150405.000000000Z-") + rand.Text()[:8]
	records, err := positions.Records([]store.Offset{{
		Partition: map[string]any{fieldSignal: id},
		Offset:    map[string]any{fieldSignal: string(signal)},
	}})
	if err != nil {
		return err
	}
	return o.primary.Write(ctx, records)
}

// signals hands a source task the stored signals, and those in its signal topic.
type signals struct {
	stored []store.Offset
	// handled has the offsets to add to the next commit.
	handled []store.Offset

	topic    connect.SignalTopic
	consumer *client.Client // nil without a topic
	// next has the offset of the next record for each partition, by its number.
	next map[string]any
}

// openSignals returns signals that the caller must close.
func openSignals(ctx context.Context, t *Task, positions *store.Positions) (s *signals, err error) {
	s = &signals{}
	signaler, ok := t.Spec.Plugin.(connect.Signaler)
	if !ok || t.ID != 0 {
		return s, nil
	}

	id := func(o store.Offset) string {
		text, _ := o.Partition[fieldSignal].(string)
		return text
	}
	s.stored = slices.DeleteFunc(positions.All(), func(o store.Offset) bool { return id(o) == "" })
	slices.SortFunc(s.stored, func(a, b store.Offset) int { return strings.Compare(id(a), id(b)) })

	s.topic = signaler.SignalTopic(t.Spec.Config)
	if s.topic.Name == "" {
		return s, nil
	}

	s.next = maps.Clone(positions.Get(s.partition()))
	s.consumer, err = dial(ctx, t.Spec, "consumer", t.ID, kgo.ConsumeTopics(s.topic.Name), kgo.AllowAutoTopicCreation(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return nil, KafkaError(err)
	}
	if err := s.findStart(ctx); err != nil {
		s.close()
		return nil, KafkaError(fmt.Errorf("the signal topic %s: %w", s.topic.Name, err))
	}
	return s, nil
}

// findStart skips the signals that the Java connector has handled. It forgets positions in a topic that has been recreated.
func (s *signals) findStart(ctx context.Context) error {
	if s.next == nil {
		committed, err := s.consumer.Admin.FetchOffsets(ctx, s.topic.Group)
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) && !errors.Is(err, kerr.GroupAuthorizationFailed) {
			return err
		}

		s.next = map[string]any{}
		for partition, o := range committed[s.topic.Name] {
			s.next[strconv.Itoa(int(partition))] = o.At
		}
	}
	if len(s.next) == 0 {
		return nil
	}

	ends, err := s.consumer.Admin.ListEndOffsets(ctx, s.topic.Name)
	for partition, end := range ends[s.topic.Name] {
		name := strconv.Itoa(int(partition))
		if next, _ := s.next[name].(int64); end.Err == nil && next > end.Offset {
			delete(s.next, name)
		}
	}
	if errors.Is(ends.Error(), kerr.UnknownTopicOrPartition) {
		clear(s.next)
	}
	return err
}

func (s *signals) partition() map[string]any { return map[string]any{fieldSignalTopic: s.topic.Name} }

// take implements Signals of [connect.SourceEnv].
func (s *signals) take() (texts [][]byte, err error) {
	for _, o := range s.stored {
		text, _ := o.Offset[fieldSignal].(string)
		texts = append(texts, []byte(text))
		s.handled = append(s.handled, store.Offset{Partition: o.Partition})
	}
	s.stored = nil
	if s.consumer == nil {
		return texts, nil
	}

	var noWait context.Context // the library then returns what it has
	fetches := s.consumer.PollFetches(noWait)
	for _, problem := range fetches.Errors() {
		if errclass.IsPermanent(problem.Err) {
			return nil, fmt.Errorf("read the signal topic %s: %w", s.topic.Name, problem.Err)
		}
	}

	before := len(texts)
	for _, r := range fetches.Records() {
		partition := strconv.Itoa(int(r.Partition))
		if next, _ := s.next[partition].(int64); r.Offset >= next && string(r.Key) == s.topic.Key && len(r.Value) > 0 {
			texts = append(texts, r.Value)
			s.next[partition] = r.Offset + 1
		}
	}
	if len(texts) > before {
		s.handled = appendOffset(s.handled, store.Offset{Partition: s.partition(), Offset: maps.Clone(s.next)})
	}
	return texts, nil
}

// markHandled adds the offsets of the signals that the task has taken. They come last, because a commit may not be atomic.
func (s *signals) markHandled(offsets []store.Offset) []store.Offset {
	offsets = append(offsets, s.handled...)
	s.handled = nil
	return offsets
}

func (s *signals) close() {
	if s.consumer != nil {
		s.consumer.Close()
	}
}
