package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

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
		var letters []share.Letter
		if p.state != nil {
			letters = p.state.Letters(lettersAtOnce)
		}
		if len(letters) == 0 {
			p.burying = false
			p.mu.Unlock()
			p.tidy()
			return
		}
		s := p.settings
		p.mu.Unlock()

		sent, err := p.send(ctx, &s, letters)
		if s.DefaultLetters && !s.Queue && (s.LetterTopic == "" || isFinal(err)) {
			sent, err = p.sendReferences(ctx, &s, letters, sent, err)
		}
		if ctx.Err() != nil || p.life.Err() != nil {
			return // the next leader does it
		}

		if err != nil && !s.Queue && isFinal(err) {
			p.log.Error("records that the group has given up on could not be written to its dead letter topic",
				"event", "dead_letters_lost", "dead_letter_topic", s.LetterTopic, "first_offset", letters[sent].First,
				"last_offset", letters[len(letters)-1].Last, "error", err)
			sent, err = len(letters), nil
		}

		p.buried(letters[:sent], &s, err)
		if err != nil && !backoff.Sleep(p.life, lastPause) {
			return
		}
	}
}

// sendReferences writes the letters that send has not written to queue.DefaultLetterTopic. It takes and returns the results
// of send.
func (p *Partition) sendReferences(ctx context.Context, s *Settings, letters []share.Letter, sent int,
	refusal error) (int, error) {
	if refusal == nil {
		sent = 0 // the group has no topic of its own
	} else {
		p.log.Warn("the dead letter topic refuses records that the group has given up on; klamm share redrive can return them "+
			"while their topic has them", "event", "dead_letters_refused", "dead_letter_topic", s.LetterTopic, "error", refusal)
	}

	more, err := p.send(ctx, &Settings{LetterTopic: queue.DefaultLetterTopic}, letters[sent:])
	if s.LetterTopic == "" {
		p.noteExhausted(letters[sent : sent+more])
	}

	if code.Of(err) == code.UnknownTopicOrPartition { // no refusal: brokers may be down, so that it has too few for its replicas
		err = errors.New("topic " + queue.DefaultLetterTopic + " could not be created")
	}
	return sent + more, err
}

// noteExhausted counts the records of some letters as dropped, unless a member has rejected them.
func (p *Partition) noteExhausted(letters []share.Letter) {
	var dropped share.Dropped
	for _, l := range letters {
		if !l.Rejected {
			dropped = share.Dropped{Records: dropped.Records + 1, Last: l.Last}
		}
	}

	if dropped.Records > 0 {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.noteDropped(dropped)
	}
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

// buried notes that some records need no dead letter any more. waits is why later ones have none yet, or nil.
func (p *Partition) buried(letters []share.Letter, s *Settings, waits error) {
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
		p.state.Buried(letters...)
		p.refresh(time.Now()) // an operator may have corrected the settings
		p.changed()
	}
}

func (s *Set) mirrorOf(topic string) string {
	return mirroring.Name(s.latest().Config(metadata.TopicResource, topic))
}

// send writes dead letters, each of one record, and tries again for a while. It returns how many of them it has written.
func (p *Partition) send(ctx context.Context, s *Settings, letters []share.Letter) (sent int, err error) {
	switch {
	case s.LetterTopic == "" && s.Queue:
		return 0, errors.New("the group of the queue has no errors.deadletterqueue.topic.name")
	case s.LetterTopic == "":
		return len(letters), nil
	case p.set.mirrorOf(s.LetterTopic) != "":
		return 0, errUnpromoted
	}

	delays := backoff.New(firstPause, lastPause)
	for attempt := 1; ; attempt++ {
		topic, err := p.set.letterTopic(ctx, s.LetterTopic)
		for err == nil && sent < len(letters) {
			var more int
			if more, err = p.produce(ctx, topic, s, letters[sent:]); err != nil {
				break
			}
			if topic.Name != queue.DefaultLetterTopic {
				p.set.metrics.letters.Add(float64(more))
			}
			sent += more
		}

		if err == nil || attempt == attempts || code.Of(err) == code.InvalidConfig || !backoff.Sleep(p.life, delays.Next()) {
			return sent, err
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

// produce writes as many dead letters as fit into a request, and returns their number.
func (p *Partition) produce(ctx context.Context, topic *metadata.Topic, s *Settings, letters []share.Letter) (int, error) {
	b := record.NewBuilder(p.set.cfg.Codecs, record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch})
	if err := p.addLetters(ctx, b, topic.Name, s, letters); err != nil {
		return 0, err
	}

	count := b.Count()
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
	return count, nil
}
