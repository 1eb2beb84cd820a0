// Package binding is the part of a serde that is the same for every format. It finds the schema id to write and the schema
// behind an id, keeps what the format derives from them, and words the errors.
package binding

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/serde/internal/handle"
)

// Format describes one serde. S is a parsed schema, and C is what the serde needs to write or read data of that schema.
type Format[S schema.Schema, C any] struct {
	Type  schema.Type
	Parse func(text string, imports []schema.Import) (S, error)
	// Text is the serde's own schema. Without one, the serde can write only with UseLatest or ID.
	Text       string
	References []serde.Reference
	// Name is the record name for the subject naming strategies.
	Name string
	// ForWriting and ForReading prepare the use of a schema from the registry.
	ForWriting, ForReading func(S) (C, error)
}

// Binding connects a serde to a registry. It is safe for concurrent use.
type Binding[S schema.Schema, C any] struct {
	format       Format[S, C]
	registration serde.Registration
	client       *registryclient.Client
	resolver     *registryclient.Resolver[S]

	keys, values cache[string, Bound[C]] // for writing, by topic
	ids          cache[uint32, Bound[C]] // for reading
	guids        cache[schema.GUID, Bound[C]]
}

// Bound is a schema from the registry that is ready for use.
type Bound[C any] struct {
	Codec   C
	header  schema.Header
	subject string // only for writing
	err     error  // why data of this schema cannot be read
}

var strategies = [...]schema.Strategy{
	serde.TopicName:       schema.TopicNameStrategy,
	serde.RecordName:      schema.RecordNameStrategy,
	serde.TopicRecordName: schema.TopicRecordNameStrategy,
}

// New checks the settings. It does not ask the registry.
func New[S schema.Schema, C any](registry *serde.Registry, r serde.Registration, f Format[S, C]) (*Binding[S, C], error) {
	switch {
	case registry == nil || handle.Client(registry) == nil:
		return nil, errors.New("the serde has no registry; create one with serde.NewRegistry")
	case r.Strategy < 0 || int(r.Strategy) >= len(strategies):
		return nil, fmt.Errorf("Registration.Strategy %d is unknown; use TopicName, RecordName or TopicRecordName", r.Strategy)
	case r.ID < 0 || r.ID > math.MaxInt32:
		return nil, fmt.Errorf("Registration.ID is %d; schema ids are between 1 and %d", r.ID, math.MaxInt32)
	case r.LookupOnly && r.UseLatest, r.ID != 0 && (r.LookupOnly || r.UseLatest):
		return nil, errors.New("set only one of LookupOnly, UseLatest and ID in the Registration")
	}
	b := &Binding[S, C]{format: f, registration: r, client: handle.Client(registry)}
	if _, err := b.subject(serde.Field{}); err != nil {
		return nil, err
	}
	b.resolver = registryclient.NewResolver(b.client, func(t schema.Type, text string, imports []schema.Import) (parsed S, err error) {
		if t != f.Type {
			return parsed, fmt.Errorf("its type is %s, but this serde is for %s", t, f.Type)
		}
		return f.Parse(text, imports)
	})
	return b, nil
}

// Writer returns the schema for writing a field.
func (b *Binding[S, C]) Writer(ctx context.Context, f serde.Field) (*Bound[C], error) {
	topics := &b.values
	if f.IsKey {
		topics = &b.keys
	}
	if w := topics.get(f.Topic); w != nil {
		return w, nil
	}
	subject, _ := b.subject(f) // New has checked it
	w, err := b.newWriter(ctx, subject)
	if err != nil {
		return nil, fmt.Errorf("encode %s: subject %q: %w", describe(f), subject, err)
	}
	topics.put(f.Topic, w)
	return w, nil
}

// Reader returns the schema that a key or value was written with, and its payload.
func (b *Binding[S, C]) Reader(ctx context.Context, f serde.Field, data []byte) (*Bound[C], []byte, error) {
	if f.SchemaHeader == nil && len(data) >= 5 && data[0] == schema.MagicID {
		if r := b.ids.get(binary.BigEndian.Uint32(data[1:])); r != nil && r.err == nil {
			return r, data[5:], nil
		}
	}
	header, payload, err := schema.Split(f.SchemaHeader, data)
	if err != nil {
		return nil, nil, fmt.Errorf("decode %s: %w", describe(f), err)
	}
	r, err := b.reader(ctx, header)
	if err != nil {
		return nil, nil, fmt.Errorf("decode %s: %w", describe(f), err)
	}
	if r.err != nil {
		return nil, nil, r.DecodeError(f, r.err)
	}
	return r, payload, nil
}

// AppendID appends the magic byte and the id of a schema for writing.
func (b *Bound[C]) AppendID(dst []byte) []byte {
	return binary.BigEndian.AppendUint32(append(dst, schema.MagicID), uint32(b.header.ID))
}

// EncodeError adds the topic, the subject and the schema id to an error.
func (b *Bound[C]) EncodeError(f serde.Field, err error) error {
	return fmt.Errorf("encode %s: subject %q: schema %s: %w", describe(f), b.subject, b.header, err)
}

// DecodeError adds the topic and the schema id to an error. A record does not say which subject its writer used.
func (b *Bound[C]) DecodeError(f serde.Field, err error) error {
	return fmt.Errorf("decode %s: schema %s: %w", describe(f), b.header, err)
}

func (b *Binding[S, C]) newWriter(ctx context.Context, subject string) (*Bound[C], error) {
	id, err := b.findID(ctx, subject)
	if err != nil {
		return nil, classify(ctx, err)
	}
	w := &Bound[C]{header: schema.Header{ID: int32(id)}, subject: subject}
	// The registry's text may differ from the serde's own, and readers go by the registry's.
	parsed, err := b.resolver.Resolve(ctx, w.header, "")
	if err != nil {
		return nil, classify(ctx, err)
	}
	if w.Codec, err = b.format.ForWriting(parsed); err != nil {
		return nil, fmt.Errorf("schema %s: %w", w.header, err)
	}
	return w, nil
}

func (b *Binding[S, C]) reader(ctx context.Context, h schema.Header) (*Bound[C], error) {
	r := b.ids.get(uint32(h.ID))
	if h.Magic == schema.MagicGUID {
		r = b.guids.get(h.GUID)
	}
	if r != nil {
		return r, nil
	}
	if h.ID < 0 {
		return nil, fmt.Errorf("schema %s is negative; write the data with a schema serializer", h)
	}
	parsed, err := b.resolver.Resolve(ctx, h, "")
	if err != nil {
		return nil, classify(ctx, err)
	}
	r = &Bound[C]{header: h}
	r.Codec, r.err = b.format.ForReading(parsed)
	if h.Magic == schema.MagicGUID {
		b.guids.put(h.GUID, r)
	} else {
		b.ids.put(uint32(h.ID), r)
	}
	return r, nil
}

func (b *Binding[S, C]) subject(f serde.Field) (string, error) {
	return strategies[b.registration.Strategy].Subject(f.Topic, partOf(f), b.format.Name)
}

func partOf(f serde.Field) schema.Part {
	if f.IsKey {
		return schema.Key
	}
	return schema.Value
}

func describe(f serde.Field) string { return fmt.Sprintf("a %s of topic %q", partOf(f), f.Topic) }
