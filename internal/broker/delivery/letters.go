package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// headerPrefix begins the names of the headers that say where a dead letter comes from (KIP-1191).
const headerPrefix = "__dlq.errors."

// lettersAtOnce is how many dead letters are written with one request, and letterBytes how many bytes of copied records.
const (
	lettersAtOnce = 500
	letterBytes   = 512 << 10
)

// bury writes the records that the group has given up on to the dead letter topic. They wait through an outage. If the
// group has no such topic, or that refuses them, queue.DefaultLetterTopic gets references instead, so that a wrong
// configuration neither stops the group nor loses them. The jobs of a queue wait then too.
func (p *Partition) bury(ctx context.Context) {
	for {
		p.mu.Lock()
		var l share.Letter
		ok := p.state != nil
		if ok {
			l, ok = p.state.Dead()
		}
		if !ok {
			p.burying = false
			p.mu.Unlock()
			p.tidy()
			return
		}
		s := p.settings
		p.mu.Unlock()

		l.Last = min(l.Last, l.First+lettersAtOnce-1)
		next, err := p.send(ctx, &s, l)
		if s.DefaultLetters && !s.Queue && (s.LetterTopic == "" || isFinal(err)) {
			next, err = p.sendReferences(ctx, &s, l, next, err)
		}
		if ctx.Err() != nil || p.life.Err() != nil {
			return // the next leader does it
		}

		if err != nil && !s.Queue && isFinal(err) {
			p.log.Error("records that the group has given up on could not be written to its dead letter topic",
				"event", "dead_letters_lost", "dead_letter_topic", s.LetterTopic, "first_offset", next, "last_offset", l.Last,
				"error", err)
			next, err = l.Last+1, nil
		}

		l.Last = next - 1
		p.buried(l, &s, err)
		if err != nil && !backoff.Sleep(p.life, lastPause) {
			return
		}
	}
}

// sendReferences writes the letters that send has not written to queue.DefaultLetterTopic. It takes and returns the results
// of send.
func (p *Partition) sendReferences(ctx context.Context, s *Settings, l share.Letter, sent int64, refusal error) (int64, error) {
	if refusal != nil {
		p.log.Warn("the dead letter topic refuses records that the group has given up on; klamm share redrive can return them "+
			"while their topic has them", "event", "dead_letters_refused", "dead_letter_topic", s.LetterTopic, "error", refusal)
		l.First = sent
	}

	next, err := p.send(ctx, &Settings{LetterTopic: queue.DefaultLetterTopic}, l)
	if next > l.First && s.LetterTopic == "" && !l.Rejected {
		p.mu.Lock()
		p.noteDropped(share.Dropped{Records: next - l.First, Last: next - 1})
		p.mu.Unlock()
	}

	if code.Of(err) == code.UnknownTopicOrPartition { // no refusal: brokers may be down, so that it has too few for its replicas
		err = errors.New("topic " + queue.DefaultLetterTopic + " could not be created")
	}
	return next, err
}

// errUnpromoted says that the dead letter topic is a mirror's copy. Workers move to a cluster before its topics are
// promoted, so that is no wrong configuration.
var errUnpromoted = errors.New("a mirror writes the topic until it is promoted")

// isFinal reports whether a dead letter was refused, and has not only met an outage.
func isFinal(err error) bool {
	refusals := []code.Error{
		code.InvalidConfig, code.InvalidRecord, code.InvalidTimestamp, code.CorruptMessage, code.MessageTooLarge,
		code.RecordListTooLarge, code.PolicyViolation, code.TopicAuthorizationFailed, code.UnknownTopicOrPartition,
	}
	return slices.Contains(refusals, code.Of(err))
}

// buried notes that the records of l need no dead letter any more. waits is why later ones have none yet, or nil.
func (p *Partition) buried(l share.Letter, s *Settings, waits error) {
	if waits != nil {
		p.log.Warn("dead letters wait until their topic takes them", "event", "dead_letters_waiting",
			"dead_letter_topic", cmp.Or(s.LetterTopic, queue.DefaultLetterTopic), "mirror", p.set.mirrorOf(s.LetterTopic),
			"error", waits)
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if s.Queue {
		p.letterErr = waits
	}
	if p.state != nil {
		p.state.Buried(l)
		p.refresh(time.Now()) // an operator may have corrected the settings
		p.changed()
	}
}

func (s *Set) mirrorOf(topic string) string {
	return mirroring.Name(s.latest().Config(metadata.TopicResource, topic))
}

// send writes dead letters, and tries again for a while. It returns the offset of the first that it has not written.
func (p *Partition) send(ctx context.Context, s *Settings, l share.Letter) (next int64, err error) {
	switch {
	case s.LetterTopic == "" && s.Queue:
		return l.First, errors.New("the group of the queue has no errors.deadletterqueue.topic.name")
	case s.LetterTopic == "":
		return l.Last + 1, nil
	case p.set.mirrorOf(s.LetterTopic) != "":
		return l.First, errUnpromoted
	}

	delays := backoff.New(firstPause, lastPause)
	for attempt := 1; ; attempt++ {
		topic, err := p.set.letterTopic(ctx, s.LetterTopic)
		for err == nil && l.First <= l.Last {
			if next, err = p.produce(ctx, topic, s, l); err != nil {
				break
			}
			if topic.Name != queue.DefaultLetterTopic {
				p.set.metrics.letters.Add(float64(next - l.First))
			}
			l.First = next
		}

		if err == nil || attempt == attempts || code.Of(err) == code.InvalidConfig || !backoff.Sleep(p.life, delays.Next()) {
			return l.First, err
		}
	}
}

// LetterRules say which topics may be dead letter topics.
type LetterRules struct {
	// Prefix begins their names.
	Prefix string
	// Create says that the broker creates them.
	Create bool
	// Enabled says that the topic allows it.
	Enabled bool
}

// LetterRules returns the rules in force for a topic.
func (s *Set) LetterRules(topic string) LetterRules {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.layers()
	r := LetterRules{Prefix: s.cfg.Keys.String(config.Broker, "errors.deadletterqueue.topic.name.prefix", l), Create: s.cfg.Keys.Bool(config.Broker, "errors.deadletterqueue.auto.create.topics.enable", l)}
	l.Resource = s.image.Config(metadata.TopicResource, topic)
	r.Enabled = s.cfg.Keys.Bool(config.Topic, "errors.deadletterqueue.group.enable", l)
	return r
}

// letterTopic returns a dead letter topic that share groups may use, and creates it if the brokers are told to.
func (s *Set) letterTopic(ctx context.Context, name string) (*metadata.Topic, error) {
	configs := map[string]string{"errors.deadletterqueue.group.enable": "true", "message.timestamp.type": "CreateTime"}

	t, err := s.usableLetterTopic(name)
	if name == queue.DefaultLetterTopic {
		t, err = s.latest().Topic(name), nil

		// A reference is needed for as long as its record exists, which may be for ever. So only the size is limited.
		configs = map[string]string{
			"cleanup.policy":  "delete",
			"retention.ms":    "-1",
			"retention.bytes": strconv.Itoa(1 << 30),
			"segment.bytes":   strconv.Itoa(64 << 20),
		}
	}
	if t != nil || err != nil {
		return t, err
	}

	q := wire.NewCreateTopicsRequest()
	c := wire.CreateTopicsRequestCreatableTopic{Name: name, NumPartitions: -1, ReplicationFactor: -1}
	for key, value := range configs {
		c.Configs = append(c.Configs, wire.CreateTopicsRequestCreatableTopicConfig{Name: key, Value: &value})
	}
	q.Topics = append(q.Topics, c)
	if _, err := s.cfg.Ask(ctx, q); err != nil {
		return nil, err
	}
	if t = s.latest().Topic(name); t != nil {
		return t, nil
	}
	return nil, code.UnknownTopicOrPartition
}

// produce writes as many dead letters as fit into a request, and returns the offset of the next one.
func (p *Partition) produce(ctx context.Context, topic *metadata.Topic, s *Settings, l share.Letter) (next int64, err error) {
	b := record.NewBuilder(p.set.cfg.Codecs, record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch})
	next = l.First
	isDefault := topic.Name == queue.DefaultLetterTopic
	if s.CopyLetters || isDefault {
		err = p.copies(ctx, l, func(r *record.Record) bool {
			for ; next < r.Offset; next++ {
				p.letter(b, l, next, nil)
			}
			if isDefault {
				timestamp := record.Header{Key: []byte(queue.HeaderTimestamp), Value: strconv.AppendInt(nil, r.Timestamp, 10)}
				p.letter(b, l, next, nil, timestamp)
				next++
				return b.Size() < letterBytes
			}

			if b.Count() > 0 && b.Size()+len(r.Key)+len(r.Value)+len(r.Headers) > letterBytes {
				return false
			}
			p.letter(b, l, next, r)
			next++
			return true
		})

		// A record that cannot be read must not hold up a group that has asked for no copy.
		if err != nil && b.Count() == 0 && !isDefault {
			return 0, err
		}
	}
	if b.Count() == 0 {
		for ; next <= l.Last; next++ {
			p.letter(b, l, next, nil)
		}
	}
	batch, err := b.Finish()
	if err != nil {
		return 0, err
	}
	index := p.key.Index % int32(len(topic.Partitions))
	q := wire.NewProduceRequest()
	q.Acks, q.TimeoutMs = -1, 10_000
	q.TopicData = []wire.ProduceRequestTopicProduceData{{Name: topic.Name, TopicId: topic.ID, PartitionData: []wire.ProduceRequestPartitionProduceData{{Index: index, Records: batch}}}}
	m, err := p.set.cfg.Send(ctx, topic.Partitions[index].Leader, q)
	if err != nil {
		return 0, err
	}
	a, ok := m.(*wire.ProduceResponse)
	if !ok || len(a.Responses) != 1 || len(a.Responses[0].PartitionResponses) != 1 {
		return 0, fmt.Errorf("unexpected response %T", m)
	}
	if e := code.Error(a.Responses[0].PartitionResponses[0].ErrorCode); e != code.None {
		return 0, e
	}
	return next, nil
}

// copies calls f for the records that the log still has, until f returns false.
func (p *Partition) copies(ctx context.Context, l share.Letter, f func(*record.Record) bool) error {
	var read replica.ReadResult
	defer read.Data.Release()
	q := replica.ReadQuery{Offset: l.First, MaxBytes: 1 << 20, MinOne: true, LeaderEpoch: -1, FetchedEpoch: -1}
	if err := p.replica.ReadWhenLoaded(ctx, &q, &read); errors.Is(err, code.OffsetOutOfRange) {
		return nil // deleted in the meantime
	} else if err != nil {
		return err
	}
	limit := record.OutputLimit(p.replica.Log().Options().MaxMessageBytes)
	for rest := read.Data.Bytes(); len(rest) > 0; {
		b, next, err := record.Next(rest)
		if err != nil {
			return err
		}
		rest = next
		if b.BaseOffset() > l.Last {
			return nil
		}
		more := true
		err = b.Each(p.set.cfg.Codecs, limit, func(r record.Record) error {
			if more && r.Offset >= l.First && r.Offset <= l.Last {
				more = f(&r)
			}
			return nil
		})
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// letter adds one dead letter. r is the record, or nil if it is not copied.
func (p *Partition) letter(b *record.Builder, l share.Letter, offset int64, r *record.Record, headers ...record.Header) {
	message := "Offset delivery count exceeded the threshold."
	if l.Rejected {
		message = "Offset rejected by client."
	}
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	if r != nil {
		for it := r.Headers.Iter(); ; {
			h, ok := it.Next()
			if !ok {
				break
			}
			if !strings.HasPrefix(string(h.Key), headerPrefix) {
				headers = append(headers, h)
			}
		}
	}
	for _, h := range [][2]string{
		{"topic", p.replica.Topic()}, {"partition", number(int64(p.key.Index))}, {"offset", number(offset)}, {"group", p.key.Group},
		{"delivery.count", number(int64(l.Deliveries))}, {"message", message},
	} {
		headers = append(headers, record.Header{Key: []byte(headerPrefix + h[0]), Value: []byte(h[1])})
	}
	if l.Reason != "" {
		headers = append(headers, record.Header{Key: []byte(queue.HeaderReason), Value: []byte(l.Reason)})
	}
	if r == nil {
		b.Append(p.set.cfg.Clock.Now().UnixMilli(), nil, nil, headers...)
		return
	}
	b.Append(p.set.cfg.Clock.Now().UnixMilli(), r.Key, r.Value, headers...)
}
