package keys

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/protocol/lookup"
)

const (
	// An Encoder looks at sampleOffsets offsets at both ends of up to samplePartitions partitions.
	sampleOffsets    = 16
	samplePartitions = 16

	// Connect's JSON converter puts these around a schema and a key.
	envelopeStart   = `{"schema":`
	envelopePayload = `,"payload":`
)

// EncoderOptions say how a user types the keys of a topic.
type EncoderOptions struct {
	// Format is one of Formats, and gives each key exactly one form. If it is empty, a key is text, or JSON for the schemas
	// that the topic's keys have.
	Format string
	// Registry returns the schema registry. It is called only if the keys seem to have a schema, and may be nil.
	Registry func() (*subjects.Registry, error)
	// Subject has the schemas of the keys, and says that they have some. The default is TOPIC-key.
	Subject string
	// Message names the Protobuf message of the keys. The default is the first.
	Message string
}

// Encoder turns keys as a user types them into the byte strings that they may have in one topic. It is safe for concurrent use.
// It knows the topic as it was when it was made, so keep it for seconds and not for hours.
type Encoder struct {
	format    string
	hasSample bool
	envelopes []string    // what comes before a key that is the last member of a JSON object
	schemas   *keySchemas // nil if the keys have none
}

// NewEncoder returns the Encoder for a topic. Without a Format, it reads the first and the last records to see how their keys
// are written.
func NewEncoder(ctx context.Context, cl *client.Client, topic string, o EncoderOptions) (*Encoder, error) {
	if o.Format != "" {
		if !slices.Contains(Formats(), o.Format) {
			return nil, failure.Invalid("keys cannot be given as %.40q; use one of %s", o.Format, strings.Join(Formats(), ", "))
		}
		return &Encoder{format: o.Format, hasSample: true}, nil
	}

	e := &Encoder{}
	schemas := newKeySchemas(topic, o)
	members := map[string]bool{}
	err := sample(ctx, cl, topic, func(r *kgo.Record) error {
		e.hasSample = true
		members[onlyMember(r.Key)] = true
		e.noteEnvelope(r.Key)
		schemas.note(r)
		return nil
	})
	if err != nil {
		return nil, err
	}

	// If all keys are objects with the same one member, as in some views, its value stands for the key.
	if len(members) == 1 && !members[""] {
		e.envelopes = slices.AppendSeq(e.envelopes, maps.Keys(members))
	}

	if schemas.seemUsed {
		e.schemas = schemas
		err = schemas.open(o.Registry)
	}
	return e, err
}

// Parse is NewEncoder and Encoder.Keys in one call.
func Parse(ctx context.Context, cl *client.Client, topic string, texts []string, o EncoderOptions) ([]Key, error) {
	e, err := NewEncoder(ctx, cl, topic, o)
	if err != nil {
		return nil, err
	}
	return e.Keys(ctx, texts...)
}

// KnowsKeys reports whether the Encoder has seen keys of the topic, or was told their format. Otherwise it is not worth keeping.
func (e *Encoder) KnowsKeys() bool { return e.hasSample }

// Keys returns a Key for each text. Its errors name a key by its position, because the key may be personal data.
func (e *Encoder) Keys(ctx context.Context, texts ...string) ([]Key, error) {
	if err := e.schemas.refresh(ctx); err != nil {
		return nil, err
	}

	keys := make([]Key, len(texts))
	for i, text := range texts {
		name := "the key"
		if len(texts) > 1 {
			name = fmt.Sprintf("key number %d", i+1)
		}

		forms, err := e.forms(ctx, text, name)
		if err != nil {
			return nil, err
		}
		keys[i] = Key{Text: text, Forms: forms}
	}
	return keys, nil
}

func (e *Encoder) forms(ctx context.Context, text, name string) ([]lookup.Form, error) {
	if e.format != "" {
		parsed, ok := parse(e.format, text)
		if !ok {
			return nil, failure.Invalid("%s is not valid as %s", name, e.format)
		}
		return []lookup.Form{{Bytes: parsed}}, nil
	}

	forms := []lookup.Form{{Bytes: []byte(text)}}
	compact, isJSON := parse(formatJSON, text)
	if isJSON && bytes.IndexAny(compact, "{[") == 0 {
		for _, spelling := range [][]byte{compact, spaced(compact)} {
			if !slices.ContainsFunc(forms, func(f lookup.Form) bool { return bytes.Equal(f.Bytes, spelling) }) {
				forms = append(forms, lookup.Form{Bytes: spelling})
			}
		}
	}

	// People write a key that is a string without quotes.
	quoted, _ := json.Marshal(text)
	for _, envelope := range e.envelopes {
		forms = append(forms, lookup.Form{Bytes: slices.Concat([]byte(envelope), quoted, []byte("}"))})
		if isJSON {
			forms = append(forms, lookup.Form{Bytes: slices.Concat([]byte(envelope), compact, []byte("}"))})
		}
	}

	return e.schemas.addForms(ctx, forms, text, name)
}

// noteEnvelope remembers what Connect's JSON converter has put before a key, if it has written that one.
func (e *Encoder) noteEnvelope(key []byte) {
	if !bytes.HasPrefix(key, []byte(envelopeStart)) {
		return
	}

	var parts struct{ Schema json.RawMessage }
	if json.Unmarshal(key, &parts) != nil {
		return
	}

	envelope := envelopeStart + string(parts.Schema) + envelopePayload
	if bytes.HasPrefix(key, []byte(envelope)) && !slices.Contains(e.envelopes, envelope) {
		e.envelopes = append(e.envelopes, envelope)
	}
}

// onlyMember returns what comes before the value in a JSON object with one member, and otherwise "".
func onlyMember(key []byte) string {
	var members map[string]json.RawMessage
	if !bytes.HasPrefix(key, []byte(`{"`)) || json.Unmarshal(key, &members) != nil || len(members) != 1 {
		return ""
	}

	for _, value := range members {
		if before, ok := bytes.CutSuffix(key, append(value, '}')); ok {
			return string(before)
		}
	}
	return ""
}

// sample passes some of the first and of the last records with a key to each.
func sample(ctx context.Context, cl *client.Client, topic string, each func(*kgo.Record) error) error {
	if _, err := records.Readable(ctx, []records.Span{{Topic: topic}}); err != nil {
		return err
	}

	whole, _, err := records.ResolveOnline(ctx, cl, []string{topic}, nil, records.Whole(), false)
	if err != nil {
		return err
	}
	whole = slices.DeleteFunc(whole, func(s records.Span) bool { return s.Len() == 0 })

	var ends []records.Span
	for _, s := range whole[:min(len(whole), samplePartitions)] {
		first, last := s, s
		last.Start = max(s.Start, s.End-sampleOffsets)
		first.End, first.Most = last.Start, sampleOffsets // compaction may have left nothing at the first offsets
		ends = append(ends, first, last)
	}

	o := records.ReadOptions{PartitionBytes: 1, Skips: &records.Skips{Allowed: true}, SkipDeleted: true}
	return records.Read(ctx, cl, ends, o, func(r *kgo.Record) error {
		if r.Key == nil {
			return nil
		}
		return each(r)
	})
}
