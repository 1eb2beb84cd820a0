package sharemember

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

const (
	// roundWait is how long a round of fetches waits at all brokers together. It bounds the delay of a new record, and of
	// an acknowledgement, which waits behind a fetch.
	roundWait = 200 * time.Millisecond
	// routesAge is how often the leaders are looked up without an error.
	routesAge = 30 * time.Second
)

// routes says where the assigned partitions are. Only Fetch uses it.
type routes struct {
	of       []partition // the assignment
	byBroker map[int32][]partition
	names    map[[16]byte]string
	expires  time.Time
	err      error // why a partition has no route
	turn     int   // counts the fetches, so that no broker's records wait behind another's backlog
}

// Fetch waits for records, and returns up to limit of them. It returns none once ctx has ended, but asks each broker at
// least once. It waits through outages, which Problem reports. Brokers before Kafka 4.2 ignore the limit.
func (m *Member) Fetch(ctx context.Context, limit int) ([]*kgo.Record, error) {
	// A request that is cancelled closes its connection, and so releases all records.
	uncancelled := context.WithoutCancel(ctx)

	// With several brokers, the first round does not wait, or one without records would hold up the backlog of the next.
	for hurry := len(m.routes.byBroker) != 1; ; hurry = false {
		wait := roundWait
		if deadline, ok := ctx.Deadline(); ok {
			wait = max(time.Millisecond, min(wait, time.Until(deadline)))
		}
		if hurry {
			wait = 0
		}

		started := time.Now()
		records, err := m.fetchRound(uncancelled, limit, wait)

		m.mu.Lock()
		m.fetchErr = err
		if isFatal(m.groupErr) {
			err = m.groupErr
		}
		m.mu.Unlock()

		switch {
		case len(records) > 0:
			return records, nil
		case isFatal(err):
			return nil, err
		case ctx.Err() != nil, !backoff.Sleep(ctx, wait-time.Since(started)): // no broker may have waited
			return nil, nil
		}
	}
}

// fetchRound asks one broker after the other, until one has records.
func (m *Member) fetchRound(ctx context.Context, limit int, wait time.Duration) ([]*kgo.Record, error) {
	r := &m.routes
	m.updateRoutes(ctx)

	problem := r.err
	brokers := slices.Sorted(maps.Keys(r.byBroker))
	for range brokers {
		r.turn++
		broker := brokers[r.turn%len(brokers)]

		records, err := m.session(broker).fetch(ctx, want{
			partitions: r.byBroker[broker],
			names:      r.names,
			records:    limit,
			wait:       wait / time.Duration(len(brokers)),
		})
		if err != nil {
			problem = fmt.Errorf("broker %d: %w", broker, err)
			r.suspend(broker, problem)
		}
		if len(records) > 0 || isFatal(err) {
			return records, problem
		}
	}

	return nil, problem
}

// suspend leaves a broker out until the leaders have been looked up again, which is soon.
func (r *routes) suspend(broker int32, reason error) {
	delete(r.byBroker, broker)
	r.err = reason
	r.expires = time.Now().Add(retryPause)
}

func (m *Member) updateRoutes(ctx context.Context) {
	m.mu.Lock()
	assigned := m.assigned
	m.mu.Unlock()

	r := &m.routes
	if slices.Equal(assigned, r.of) && time.Now().Before(r.expires) {
		return
	}

	r.of = assigned
	r.err = m.lookUpLeaders(ctx)
	r.expires = time.Now().Add(routesAge)
	if r.err != nil {
		r.expires = time.Now().Add(2 * retryPause)
	}
}

func (m *Member) lookUpLeaders(ctx context.Context) error {
	found, err := m.lookUp(ctx)
	if err != nil {
		return err
	}

	r := &m.routes
	r.byBroker, r.names = map[int32][]partition{}, found.names
	problem := found.problem
	for _, p := range r.of {
		if leader, known := found.leaders[p]; known {
			r.byBroker[leader] = append(r.byBroker[leader], p)
		} else {
			problem = cmp.Or(problem, fmt.Errorf("partition %d of topic %s has no leader", p.index, r.names[p.topic]))
		}
	}

	return problem
}

// layout is the metadata of a member's topics.
type layout struct {
	names   map[[16]byte]string
	leaders map[partition]int32 // lacks the partitions without one
	problem error               // why a topic is missing
}

// isReplaced reports whether a topic was deleted, and another one has its name.
func (l layout) isReplaced(id [16]byte, name string) bool {
	for other, otherName := range l.names {
		if otherName == name && other != id && other != [16]byte{} {
			return true
		}
	}

	return false
}

func (m *Member) lookUp(ctx context.Context) (layout, error) {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()

	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation = false
	for _, name := range m.o.Topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := request.RequestWith(ctx, m.cl)
	if err != nil {
		return layout{}, err
	}

	found := layout{names: map[[16]byte]string{}, leaders: map[partition]int32{}}
	for _, topic := range response.Topics {
		name := *cmp.Or(topic.Topic, new(""))
		if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
			found.problem = fmt.Errorf("topic %s: %w", name, err)
		}

		found.names[topic.TopicID] = name
		for _, p := range topic.Partitions {
			if p.Leader >= 0 {
				found.leaders[partition{topic.TopicID, p.Partition}] = p.Leader
			}
		}
	}

	return found, nil
}

func (m *Member) session(broker int32) *session {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.sessions[broker] == nil {
		m.sessions[broker] = newSession(m, broker)
	}
	return m.sessions[broker]
}
