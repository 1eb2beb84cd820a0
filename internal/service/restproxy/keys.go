package restproxy

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/subjects"
)

// Klamm's own error codes, for a key that has no value.
const (
	codeKeyNotFound = 40410
	codeKeyDeleted  = 40411
)

const (
	// A session remembers for keyCodecAge how the keys of up to maxKeyCodecs topics are written.
	keyCodecAge  = time.Minute
	maxKeyCodecs = 32
)

// getKey returns the last record of a key in each partition that has one, in a list as a poll does.
func getKey(ctx context.Context, q *request, s *session) (any, error) {
	query, f, err := q.formatQuery([]string{"format", "key_format", "partition"})
	if err != nil {
		return nil, err
	}
	if f.schemaType() != "" && !q.service.hasRegistry() {
		return nil, errNoRegistry()
	}

	var o keys.Options
	for _, text := range query["partition"] {
		partition, err := parsePartition(text)
		if err != nil {
			return nil, err
		}
		o.Partitions = append(o.Partitions, partition)
	}

	topic := q.PathValue("topic")
	codec, err := q.service.keyCodec(ctx, s, topic, query.Get("key_format"))
	if err != nil {
		return nil, err
	}
	asked, err := codec.encoder.Keys(ctx, q.PathValue("key"))
	if err != nil {
		return nil, err
	}

	results, err := keys.Last(ctx, s.client, topic, asked, o)
	if err != nil {
		return nil, err
	}

	found := results[0]
	switch {
	case len(found.Records) == 0:
		return nil, refuse(codeKeyNotFound, "topic %s has no record with this key", topic)
	case len(found.Live()) == 0:
		return nil, refuse(codeKeyDeleted, "the key is deleted in topic %s", topic)
	}

	p := printer{format: f}
	if f == formatAuto || f.schemaType() != "" {
		p.decoder = codec.decoder
	}

	body := []byte{'['}
	for i, r := range found.Records {
		if i > 0 {
			body = append(body, ',')
		}
		if body, err = p.appendCharged(ctx, body, r); err != nil {
			return nil, err
		}
	}

	q.respond(typeJSON, append(body, ']'))
	return answered{}, nil
}

// keyCodec converts the keys of one topic to bytes, and its records to JSON.
type keyCodec struct {
	topic, keyFormat string
	made             time.Time
	encoder          *keys.Encoder
	decoder          *subjects.Decoder // nil without a registry
}

// keyCodec returns the codec for keys that are given in a format, or in the topic's own if that is "".
func (s *Service) keyCodec(ctx context.Context, session *session, topic, keyFormat string) (*keyCodec, error) {
	if known := session.keyCodecs.get(topic, keyFormat); known != nil {
		return known, nil
	}

	c := &keyCodec{topic: strings.Clone(topic), keyFormat: strings.Clone(keyFormat), made: time.Now()}
	o := keys.EncoderOptions{Format: keyFormat}
	if s.hasRegistry() {
		known, err := s.schemasOf(session)
		if err != nil {
			return nil, err
		}

		c.decoder = known.registry.NewDecoder(true, true)
		o.Registry = func() (*subjects.Registry, error) { return known.registry, nil }
	}

	var err error
	if c.encoder, err = keys.NewEncoder(ctx, session.client, topic, o); err != nil {
		return nil, err
	}
	if c.encoder.KnowsKeys() {
		session.keyCodecs.put(c)
	}
	return c, nil
}

// keyCodecs are those that a session has made lately, because making one reads the topic and the registry. The zero value
// is empty. It is safe for concurrent use.
type keyCodecs struct {
	mu   sync.Mutex
	kept []*keyCodec // the oldest first
}

func (k *keyCodecs) get(topic, keyFormat string) *keyCodec {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.kept = slices.DeleteFunc(k.kept, func(c *keyCodec) bool { return time.Since(c.made) > keyCodecAge })
	for _, c := range k.kept {
		if c.topic == topic && c.keyFormat == keyFormat {
			return c
		}
	}
	return nil
}

func (k *keyCodecs) put(c *keyCodec) {
	k.mu.Lock()
	defer k.mu.Unlock()

	if len(k.kept) == maxKeyCodecs {
		k.kept = slices.Delete(k.kept, 0, 1)
	}
	k.kept = append(k.kept, c)
}
