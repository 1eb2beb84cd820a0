package keys

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/protocol/lookup"
)

const tryFormat = "give the key's bytes in a format such as text, hex or int64"

// keySchemas are the schemas that the keys of a topic may have been written with: all versions of their subject, also
// soft-deleted ones, and those that sampled records name. A nil keySchemas has none.
type keySchemas struct {
	topic, subject, message string
	registry                *subjects.Registry

	seemUsed bool // a sampled key looks as if it had a schema, or the user has named a subject
	hasPlain bool // another one does not

	mu       sync.Mutex // guards what follows, and lets one goroutine at a time use the encoders
	sampled  []int      // ids that the registry has not been asked for yet
	versions map[int]bool
	byID     map[int]keySchema
}

type keySchema struct {
	encoder    *subjects.Encoder
	isProtobuf bool
}

func newKeySchemas(topic string, o EncoderOptions) *keySchemas {
	return &keySchemas{
		topic:    topic,
		subject:  cmp.Or(o.Subject, topic+"-"+string(schema.Key)),
		message:  o.Message,
		seemUsed: o.Subject != "",
		versions: map[int]bool{},
		byID:     map[int]keySchema{},
	}
}

// note looks at the key of a sampled record.
func (s *keySchemas) note(r *kgo.Record) {
	if !subjects.KeyLooksEncoded(r) {
		s.hasPlain = true
		return
	}

	s.seemUsed = true
	if id := int(subjects.LikelyIDs(r)[0]); id > 0 && !slices.Contains(s.sampled, id) {
		s.sampled = append(s.sampled, id)
	}
}

// open connects the registry. registry may be nil.
func (s *keySchemas) open(registry func() (*subjects.Registry, error)) (err error) {
	if registry == nil {
		return s.unknown("no schema registry is configured")
	}

	s.registry, err = registry()
	return err
}

// refresh fetches the schemas that are new. A key that was written with one of them would otherwise seem to have an older value.
func (s *keySchemas) refresh(ctx context.Context) error {
	if s == nil {
		return nil
	}

	numbers, err := s.registry.Numbers(ctx, s.subject, true)
	if err != nil && !isNotFound(err) {
		f := failure.Wrap(err, "could not read the schemas that the keys of topic %s seem to have", s.topic)
		f.Try = cmp.Or(f.Try, "try again") + "; or " + tryFormat
		return f
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	for _, number := range numbers {
		if s.versions[number] {
			continue
		}
		if err := s.add(s.registry.Get(ctx, s.subject, number, true)); err != nil {
			return err
		}
		s.versions[number] = true
	}

	for ; len(s.sampled) > 0; s.sampled = s.sampled[1:] {
		if err := s.add(s.registry.ByID(ctx, s.sampled[0])); err != nil {
			return err
		}
	}

	if len(s.byID) == 0 && !s.hasPlain {
		return s.unknown(fmt.Sprintf("the schema registry has neither their ids nor the subject %s", s.subject))
	}
	return nil
}

// add takes the registry's answer about a schema. One that does not exist is no error, because binary keys can begin like an id.
func (s *keySchemas) add(v subjects.Version, err error) error {
	if isNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}

	choice := subjects.Choice{ID: v.ID}
	if v.Type == schema.Protobuf {
		choice.Message = s.message
	}
	s.byID[v.ID] = keySchema{s.registry.NewEncoder(schema.Key, choice), v.Type == schema.Protobuf}
	return nil
}

// addForms returns the plain forms of a key with those that the schemas give it. name is how errors refer to the key.
func (s *keySchemas) addForms(ctx context.Context, plain []lookup.Form, text, name string) ([]lookup.Form, error) {
	if s == nil {
		return plain, nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	forms := plain
	for i := range forms {
		forms[i].Without = schema.KeyHeader
	}

	var mismatch *subjects.MismatchError
	for _, id := range slices.Sorted(maps.Keys(s.byID)) {
		r := &records.JSONRecord{Record: kgo.Record{Topic: s.topic, Key: []byte(text)}}
		err := s.byID[id].encoder.Encode(ctx, r)
		if found, ok := errors.AsType[*subjects.MismatchError](err); ok {
			mismatch = found
			continue
		}
		if err != nil {
			return nil, err
		}

		forms = append(forms,
			lookup.Form{Bytes: r.Key, Without: schema.KeyHeader},
			lookup.Form{Bytes: s.byID[id].withoutID(r.Key), With: schema.KeyHeader})
	}

	if len(forms) == len(plain) && mismatch != nil && !s.hasPlain {
		// The mismatch's own text can quote the key.
		why := "it does not match the newest one"
		if field, ok := errors.AsType[*schema.FieldError](mismatch.Err); ok && field.Path != "" {
			why += " in the field " + field.Path
		}

		return nil, &failure.Error{
			Code: failure.CodeUsage,
			What: fmt.Sprintf("%s is not JSON for a schema that the keys of topic %s have", name, s.topic),
			Why:  why,
			Try:  fmt.Sprintf("klamm schema get --id %d; or %s", mismatch.ID, tryFormat),
		}
	}
	return forms, nil
}

// withoutID returns an encoded key as serializers write it that put the id, and Protobuf's message indexes, into a header.
func (s keySchema) withoutID(encoded []byte) []byte {
	_, payload, _ := schema.ParseHeader(encoded)
	if !s.isProtobuf {
		return payload
	}

	indexes, size := binary.Varint(payload)
	for payload = payload[size:]; indexes > 0; indexes-- {
		_, size = binary.Varint(payload)
		payload = payload[size:]
	}
	return payload
}

func (s *keySchemas) unknown(why string) error {
	return &failure.Error{
		Code: failure.CodeUsage,
		What: fmt.Sprintf("the keys of topic %s seem to have a schema", s.topic),
		Why:  why,
		Try:  "name the registry that has it; or " + tryFormat,
	}
}

func isNotFound(err error) bool { return err != nil && failure.From(err).Code == failure.CodeNotFound }
