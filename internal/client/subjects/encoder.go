package subjects

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/avro"
)

// Choice selects the schema to encode with. The zero value is the latest version of the topic's subject.
type Choice struct {
	Subject string
	Version int // 0 means Latest
	ID      int // if it is not 0, it replaces Subject and Version
	// Message names a Protobuf message. The default is the first.
	Message string
	// AvroJSON says that the input has Avro's own JSON encoding, in which a decimal is a string of bytes.
	AvroJSON bool
	// TargetOf returns the target of a delay topic, and "" for other topics. It may be nil.
	TargetOf func(ctx context.Context, topic string) string
}

// Encoder converts the keys or the values of records from JSON to Confluent's wire format. Several goroutines may use it only
// for topics that it has prepared.
type Encoder struct {
	registry *Registry
	part     schema.Part
	choice   Choice
	byTopic  map[string]encoding
}

type encoding struct {
	header schema.Header
	schema schema.Schema
}

// NewEncoder returns an Encoder for a part of records.
func (r *Registry) NewEncoder(part schema.Part, choice Choice) *Encoder {
	return &Encoder{r, part, choice, map[string]encoding{}}
}

// Prepare fetches the schema for a topic, unless the Encoder has it.
func (e *Encoder) Prepare(ctx context.Context, topic string) (err error) {
	if _, ok := e.byTopic[topic]; ok {
		return nil
	}
	var v Version
	if e.choice.ID != 0 {
		v, err = e.registry.ByID(ctx, e.choice.ID)
	} else {
		v, err = e.registry.Find(ctx, topic, e.part, e.choice)
	}
	if err != nil {
		return err
	}
	if e.choice.Message != "" && v.Type != schema.Protobuf {
		return failure.Invalid("message %s: only Protobuf has messages, and schema id %d is %s", e.choice.Message, v.ID, v.Type)
	}
	parsed, err := e.registry.parse(ctx, v, fmt.Sprintf("schema id %d", v.ID))
	if err == nil {
		e.byTopic[topic] = encoding{schema.Header{ID: int32(v.ID)}, parsed}
	}
	return err
}

// Find returns the version of a subject that a choice means for a topic. A delay topic uses its target's subject,
// because its records are checked and read there. It uses its own only if the target has none.
func (r *Registry) Find(ctx context.Context, topic string, part schema.Part, c Choice) (Version, error) {
	version := cmp.Or(c.Version, Latest)
	subject := c.SubjectOf(ctx, topic, part)
	found, err := r.Get(ctx, subject, version, false)

	own := cmp.Or(c.Subject, topic+"-"+string(part))
	if err != nil && own != subject {
		if found, err := r.Get(ctx, own, version, false); err == nil {
			return found, nil
		}
	}
	return found, err
}

// SubjectOf returns the subject that the choice means for a topic.
func (c Choice) SubjectOf(ctx context.Context, topic string, part schema.Part) string {
	if c.Subject == "" && c.TargetOf != nil {
		topic = cmp.Or(c.TargetOf(ctx, topic), topic)
	}

	return cmp.Or(c.Subject, topic+"-"+string(part))
}

// FieldKinds returns what the schema of a prepared topic expects in the fields of values. It is nil for an Encoder of keys.
func (e *Encoder) FieldKinds(topic string) map[string]schema.Kinds {
	if e.part != schema.Value {
		return nil
	}
	return e.byTopic[topic].schema.FieldKinds(e.choice.Message)
}

// MismatchError says why a key or value does not match its schema.
type MismatchError struct {
	Part schema.Part
	ID   int32
	Err  error
}

// Error names the part, the field and the reason.
func (e *MismatchError) Error() string { return fmt.Sprintf("%s: %v", e.Part, e.Err) }

// Encode replaces the key or value of a record, unless it is null. The error is a *MismatchError if the record is at fault.
func (e *Encoder) Encode(ctx context.Context, r *records.JSONRecord) error {
	data, quoted := &r.Value, r.ValueQuoted
	if e.part == schema.Key {
		data, quoted = &r.Key, r.KeyQuoted
	}
	if *data == nil {
		return nil
	}
	if err := e.Prepare(ctx, r.Topic); err != nil {
		return err
	}
	to := e.byTopic[r.Topic]
	var first error
	for _, reading := range e.readings(*data, quoted) {
		encoded, err := e.encode(to, reading)
		if err == nil {
			*data = encoded
			// Consumers would prefer the id in a copied header to the new one.
			r.Headers = slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == idHeaderName(e.part) })
			return nil
		}
		if first == nil || quoted && isStructure(reading) {
			first = err
		}
	}
	return &MismatchError{e.part, to.header.ID, first}
}

func (e *Encoder) encode(to encoding, json []byte) ([]byte, error) {
	header := to.header.Append(make([]byte, 0, len(json))) // the payload is rarely longer than its JSON
	if s, isAvro := to.schema.(*avro.Schema); isAvro && e.choice.AvroJSON {
		return s.AppendStandardPayload(header, json)
	}
	return to.schema.AppendPayload(header, json, e.choice.Message)
}

// readings returns the JSON texts that data can mean, the most likely first. A string in a JSON record can hold a whole
// document, and people write a key that is a string without quotes.
func (e *Encoder) readings(data []byte, quoted bool) [][]byte {
	if !utf8.Valid(data) || !quoted && (e.part == schema.Value || isStructure(data)) {
		return [][]byte{data}
	}
	asString, _ := json.Marshal(string(data))
	if quoted {
		return [][]byte{asString, data}
	}
	return [][]byte{data, asString}
}

func isStructure(data []byte) bool { return bytes.IndexAny(bytes.TrimSpace(data), "{[") == 0 }
