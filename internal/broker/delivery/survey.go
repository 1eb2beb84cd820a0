package delivery

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/stuck"
)

// Survey is what a share group has not finished on this broker. klamm explain gets it as JSON.
type Survey struct {
	Records []Unfinished `json:"records"`
	// Blocked are the partitions in which so many records wait that later ones are not delivered.
	Blocked []Blocked `json:"blocked,omitempty"`
	// Dropped counts the records that the group has lost to its delivery limit.
	Dropped []Dropped `json:"dropped,omitempty"`
	// Backlogs count the jobs in each partition, if the group belongs to a queue.
	Backlogs []queue.Backlog `json:"backlogs,omitempty"`
	// LetterTopic is the group's dead letter topic, and LetterProblem why it cannot be used, or empty.
	LetterTopic   string `json:"letter_topic"`
	LetterProblem string `json:"letter_problem"`
}

// Blocked is a partition at its limit of waiting records.
type Blocked struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Waiting   int    `json:"waiting"`
}

// waiting returns how many records wait, and whether that keeps later ones from being delivered.
func (p *Partition) waiting() (records int, blocked bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state == nil {
		return 0, false
	}
	return p.state.Waiting(time.Now(), &p.settings.Options)
}

// Unfinished is neighbouring records of a partition that were delivered and are not done.
type Unfinished struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	First     int64  `json:"first_offset"`
	Last      int64  `json:"last_offset"`
	// Deliveries is how often the records were delivered.
	Deliveries int16 `json:"deliveries"`
	// Member holds the records; without one, they wait for the next member that asks.
	Member string `json:"member"`
	// GivenUp says that the records wait until they are on the dead letter topic.
	GivenUp bool `json:"given_up"`
	// Until is when the member's lock ends or when the records are available again, in ms since 1970; 0 if there is no
	// such time.
	Until int64 `json:"until"`
}

// mostUnfinished limits the entries of a Survey for each partition.
const mostUnfinished = 200

// Survey returns what a share group has not finished in the partitions that this broker leads, ordered by partition. It leaves out topics that
// the caller may not see.
func (s *Set) Survey(ctx context.Context, group string, sees func(topic string) bool) Survey {
	a := Survey{Records: []Unfinished{}, Dropped: s.droppedBy(group, sees)}
	if s.Settings(group).QueueTopic != "" && sees(group) {
		a.Backlogs = s.Backlogs(ctx, group)
	}

	var letterErr error
	for _, p := range s.matching(func(p *Partition) bool { return p.key.Group == group && sees(p.replica.Topic()) }) {
		p.mu.Lock()
		letterErr = cmp.Or(letterErr, p.letterErr)
		var list []share.Unfinished
		if p.state != nil {
			list = p.state.Unfinished(mostUnfinished)
		}
		p.mu.Unlock()
		if records, blocked := p.waiting(); blocked {
			a.Blocked = append(a.Blocked, Blocked{Topic: p.replica.Topic(), Partition: p.key.Index, Waiting: records})
		}
		for _, u := range list {
			r := Unfinished{Topic: p.replica.Topic(), Partition: p.key.Index, First: u.First, Last: u.Last, Deliveries: u.Deliveries, Member: u.Member, GivenUp: u.State == share.Archiving}
			if !u.Until.IsZero() {
				r.Until = p.set.cfg.Clock.At(u.Until).UnixMilli()
			}
			a.Records = append(a.Records, r)
		}
	}
	slices.SortStableFunc(a.Records, func(x, y Unfinished) int {
		return cmp.Or(strings.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition), cmp.Compare(x.First, y.First))
	})
	if topic := s.Settings(group).LetterTopic; topic != "" && sees(topic) {
		a.LetterTopic = topic
		_, unusable := s.usableLetterTopic(a.LetterTopic)
		if err := cmp.Or(unusable, letterErr); err != nil {
			a.LetterProblem = err.Error()
			if message := code.Message(err); message != nil {
				a.LetterProblem = *message
			}
		}
	}
	return a
}

// Troubled returns the share partitions of this broker that need somebody to do something: they deliver no later records, keep
// delivering one, or cannot write their dead letters.
func (s *Set) Troubled() (keys []Key) {
	for _, p := range s.matching(func(*Partition) bool { return true }) {
		var unusable error
		if topic := s.Settings(p.key.Group).LetterTopic; topic != "" {
			_, unusable = s.usableLetterTopic(topic)
		}

		if _, blocked := p.waiting(); blocked || unusable != nil || p.keepsFailing() {
			keys = append(keys, p.key)
		}
	}

	return keys
}

// keepsFailing reports whether a dead letter could not be written, or a record was delivered many times and will be again.
func (p *Partition) keepsFailing() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.letterErr != nil {
		return true
	}

	return p.state != nil && slices.ContainsFunc(p.state.Unfinished(mostUnfinished), func(u share.Unfinished) bool {
		return u.Deliveries >= stuck.ManyDeliveries && u.State != share.Archiving
	})
}

// usableLetterTopic returns a topic that share groups may use for dead letters. It is nil if the broker may create it.
func (s *Set) usableLetterTopic(name string) (*metadata.Topic, error) {
	rules, t := s.LetterRules(name), s.latest().Topic(name)
	switch {
	case strings.HasPrefix(name, "__"):
		return nil, code.Errorf(code.InvalidConfig, "the name of a dead letter topic must not begin with __")
	case !strings.HasPrefix(name, rules.Prefix):
		return nil, code.Errorf(code.InvalidConfig, "the name of a dead letter topic must begin with %s, which is errors.deadletterqueue.topic.name.prefix", rules.Prefix)
	case t != nil && !rules.Enabled:
		return nil, code.Errorf(code.InvalidConfig, "the topic is no dead letter topic; set errors.deadletterqueue.group.enable=true on it")
	case t == nil && !rules.Create:
		return nil, code.Errorf(code.InvalidConfig, "the topic does not exist; create it with errors.deadletterqueue.group.enable=true, or set errors.deadletterqueue.auto.create.topics.enable=true on the brokers")
	}
	return t, nil
}
