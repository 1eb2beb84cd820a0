package restproxy

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/queue"
)

const (
	headerIdempotencyKey = "Idempotency-Key"
	// maxIdempotencyKey is in bytes. Each record of a request gets a copy.
	maxIdempotencyKey = 255
	// idBytes is what a record's id takes besides the key.
	idBytes = 96
	// windowCheckInterval is how long a session relies on a topic having a window.
	windowCheckInterval = 10 * time.Second
)

// idempotencyKey gives the records of a request their ids. It is empty if the request has none.
type idempotencyKey string

// idempotencyKey returns the key of a request to produce. It refuses a topic that would store a retry twice.
func (q *request) idempotencyKey() (idempotencyKey, error) {
	values := q.Header.Values(headerIdempotencyKey)
	if len(values) == 0 {
		return "", nil
	}

	// The IETF's draft has the key in quotes, and most clients send it without.
	key := values[0]
	if len(key) >= 2 && strings.HasPrefix(key, `"`) && strings.HasSuffix(key, `"`) {
		key = key[1 : len(key)-1]
	}
	if len(values) > 1 || key == "" || len(key) > maxIdempotencyKey {
		return "", invalid("%s is %.40q; send one such header, with 1 to %d bytes",
			headerIdempotencyKey, strings.Join(values, ", "), maxIdempotencyKey)
	}

	session, err := q.service.sessions.acquire(q.Context(), q.user)
	if err != nil {
		return "", err
	}
	defer session.release()

	return idempotencyKey(key), session.requireWindow(q.Context(), q.PathValue("topic"))
}

// apply gives a record its id, unless it has one. The records of a request are numbered from 1.
func (k idempotencyKey) apply(ctx context.Context, r *kgo.Record, number int) error {
	if k == "" || slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return dedup.IsHeader(h.Key) }) {
		return nil
	}
	if err := charge(ctx, "the records", int64(len(k)+idBytes*(1+len(r.Headers)))); err != nil {
		return err
	}

	// The first id does not depend on how many records follow, which a stream does not tell.
	id := []byte(k)
	if number > 1 {
		id = strconv.AppendInt(append(id, ";record="...), int64(number), 10)
	}

	r.Headers = append(slices.Clip(r.Headers), kgo.RecordHeader{Key: queue.HeaderID, Value: id}) // records may share headers
	return nil
}

// requireWindow refuses a topic that is known to have no window. A sender need not be allowed to see how a topic is set up.
func (s *session) requireWindow(ctx context.Context, topic string) error {
	if checked, ok := s.windows.Load(topic); ok && time.Since(checked.(time.Time)) < windowCheckInterval {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, s.client.Timeout)
	defer cancel()

	query := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{topic}, Keys: []string{dedup.KeyWindow}}
	configs := settings.Describe(ctx, s.client, query)[topic]

	switch window := configs.Value(dedup.KeyWindow); {
	case errors.Is(configs.Err, kerr.UnknownTopicOrPartition): // the brokers would create it without a window
		return refuse(codeTopicNotFound, "topic %s was not found; try: klamm topic create %[1]s -c %s=3600000",
			topic, dedup.KeyWindow)
	case configs.Err != nil && failure.From(configs.Err).Code == failure.CodeAuth:
		return nil // not remembered, because any name gets this answer
	case configs.Err != nil:
		return within(configs.Err, "could not read the configuration of topic %s", topic)
	case window == "" || window == "0":
		return invalid("topic %s has no window, so it would store a retry with this %s twice; leave the header out, "+
			"or try: klamm topic alter %[1]s --set %[3]s=3600000; for a queue: klamm queue alter %[1]s --dedup 1h",
			topic, headerIdempotencyKey, dedup.KeyWindow)
	}

	s.windows.Store(strings.Clone(topic), time.Now())
	return nil
}
