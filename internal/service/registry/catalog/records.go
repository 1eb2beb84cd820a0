package catalog

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/data/schema"
)

// The types of keys in the topic.
const (
	keySchema        = "SCHEMA"
	keyConfig        = "CONFIG"
	keyMode          = "MODE"
	keyContext       = "CONTEXT"
	keyDeleteSubject = "DELETE_SUBJECT"
	keyClearSubject  = "CLEAR_SUBJECT"
	keyNoop          = "NOOP"
)

// maxIDSubject is the subject in the NOOP key under which a context's highest id is stored, because compaction removes all
// other traces of an id that was deleted permanently. Confluent's registry skips NOOP records.
const maxIDSubject = "__klamm_max_id"

// tenant is the only tenant of a registry.
const tenant = "default"

// recordKey has the fields of all types of keys.
type recordKey struct {
	Type    string `json:"keytype"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	Context string `json:"context"`
	Magic   int    `json:"magic"` // the version of the format
	// Seq is set only by Redpanda; see redpanda.go.
	Seq *int64 `json:"seq"`
}

type schemaValue struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	ID      int32  `json:"id"`
	GUID    string `json:"guid,omitempty"`
	Definition
	Deleted bool `json:"deleted"`
}

type configValue struct {
	Subject string `json:"subject,omitempty"`
	Config
}

type modeValue struct {
	Subject string `json:"subject,omitempty"`
	Mode    Mode   `json:"mode"`
}

// deleteSubjectValue soft-deletes all versions up to Version.
type deleteSubjectValue struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

type contextValue struct {
	Tenant  string `json:"tenant"`
	Context string `json:"context"`
}

type maxIDValue struct {
	MaxID int32 `json:"maxId"`
}

// Apply applies a record of the topic. It ignores types of keys that it does not know. After an error, nothing has changed.
func (c *Catalog) Apply(key, value []byte) error {
	var k recordKey
	if err := json.Unmarshal(key, &k); err != nil {
		return fmt.Errorf("invalid key: %w", err)
	}
	if k.Magic > 1 {
		return fmt.Errorf("key of type %s has format %d, which is newer than this version of Klamm", k.Type, k.Magic)
	}
	subject := Qualify(DefaultContext, k.Subject)
	switch k.Type {
	case keySchema:
		return decode(value, func(v *schemaValue) error { return c.applySchema(subject, k.Version, v) })
	case keyConfig:
		return decode(value, func(v *configValue) error { return c.applyConfig(subject, v) })
	case keyMode:
		return decode(value, func(v *modeValue) error { return c.applyMode(subject, v) })
	case keyDeleteSubject:
		return decode(value, func(v *deleteSubjectValue) error { c.applyDeleteSubject(subject, v); return nil })
	case keyClearSubject:
		if value != nil {
			c.applyClearSubject(subject)
		}
	case keyContext:
		if delete(c.contexts, k.Context); value != nil && k.Context != DefaultContext {
			c.contexts[k.Context] = true
		}
	case keyNoop:
		if subject == floorSubject {
			return decode(value, c.applyFloor)
		}
		if context, name := Split(subject); name == maxIDSubject && value != nil {
			return decode(value, func(v *maxIDValue) error { c.maxIDs[context] = max(c.maxIDs[context], v.MaxID); return nil })
		}
	}
	return nil
}

// decode passes a decoded value to apply, or nil for a tombstone.
func decode[T any](value []byte, apply func(*T) error) error {
	if value == nil {
		return apply(nil)
	}
	var v T
	if err := json.Unmarshal(value, &v); err != nil {
		return fmt.Errorf("invalid value: %w", err)
	}
	return apply(&v)
}

func (c *Catalog) applySchema(subject string, number int32, v *schemaValue) error {
	old, _ := c.find(subject, number)
	if v == nil {
		if old != nil {
			c.remove(old)
		}
		return nil
	}
	if number < 1 || v.ID < 0 || v.Text == "" {
		return errors.New("a schema needs a version, an id and a text")
	}
	context, _ := Split(subject)
	s := c.schemas[schemaID{context, v.ID}]
	switch {
	case s == nil:
		s = newSchema(context, v)
	case s.Text != v.Text:
		return fmt.Errorf("version %d of subject %q has id %d, which belongs to another schema", number, subject, v.ID)
	}
	if old != nil && old.Schema == s {
		old.Deleted = v.Deleted
		return nil
	}
	if old != nil {
		c.remove(old)
	}
	c.add(&Version{Subject: subject, Number: number, Deleted: v.Deleted, Schema: s})
	return nil
}

func newSchema(context string, v *schemaValue) *Schema {
	s := &Schema{Definition: v.Definition, Context: context, ID: v.ID, digest: v.digest()}
	s.Type, s.Metadata = cmp.Or(s.Type, schema.Avro), mergeMetadata(s.Metadata)
	if !hasRules(s.RuleSet) {
		s.RuleSet = nil
	}
	var err error
	if s.GUID, err = ParseGUID(v.GUID); err != nil {
		s.GUID = s.digest
	}
	return s
}

func (c *Catalog) applyConfig(scope string, v *configValue) error {
	if v != nil && v.Level != "" && !slices.Contains(levels, v.Level) {
		return fmt.Errorf("unknown compatibility level %q", v.Level)
	}

	if old, ok := c.configs[scope]; ok {
		c.bytes -= scopeBytes(scope) + old.Bytes()
		delete(c.configs, scope)
	}

	if v != nil {
		c.bytes += scopeBytes(scope) + v.Bytes()
		c.configs[scope] = v.Config
	}

	return nil
}

func (c *Catalog) applyMode(scope string, v *modeValue) error {
	if v != nil && v.Mode == "" {
		return errors.New("the mode is missing")
	}

	if _, ok := c.modes[scope]; ok {
		c.bytes -= scopeBytes(scope)
		delete(c.modes, scope)
	}

	if v != nil {
		c.bytes += scopeBytes(scope)
		c.modes[scope] = v.Mode
	}

	return nil
}

func (c *Catalog) applyDeleteSubject(subject string, v *deleteSubjectValue) {
	for _, version := range c.subjects[subject] {
		if v != nil && version.Number <= v.Version {
			version.Deleted = true
		}
	}
}

// applyClearSubject removes the soft-deleted versions of a scope.
func (c *Catalog) applyClearSubject(scope string) {
	for _, subject := range c.subjectsIn(scope) {
		for _, v := range slices.Clone(c.subjects[subject]) {
			if v.Deleted {
				c.remove(v)
			}
		}
	}
}

// Keys must equal Confluent's byte for byte, or compaction would keep an old record after its tombstone is gone.

func schemaKey(subject string, number int32) []byte {
	return fmt.Appendf(nil, `{"keytype":"%s","subject":%s,"version":%d,"magic":1}`, keySchema, quote(subject), number)
}

func subjectKey(keyType, subject string) []byte {
	quoted := "null"
	if subject != "" {
		quoted = quote(subject)
	}
	return fmt.Appendf(nil, `{"keytype":"%s","subject":%s,"magic":0}`, keyType, quoted)
}

func contextKey(context string) []byte {
	return fmt.Appendf(nil, `{"keytype":"%s","tenant":"%s","context":%s,"magic":0}`, keyContext, tenant, quote(context))
}

// quote returns a JSON string as Java writes it, which does not escape the line and paragraph separators.
func quote(s string) string {
	var b bytes.Buffer
	b.WriteByte('"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case r < ' ':
			fmt.Fprintf(&b, `\u%04X`, r)
		default:
			b.WriteRune(r)
		}
	}
	b.WriteByte('"')
	return b.String()
}

func newRecord(key []byte, value any) statelog.Record {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(value); err != nil {
		panic(fmt.Sprintf("catalog: encode %T: %s", value, err))
	}
	return statelog.Record{Key: key, Value: bytes.TrimSuffix(b.Bytes(), []byte("\n"))}
}

func tombstone(key []byte) statelog.Record { return statelog.Record{Key: key} }

func versionRecord(v Version) statelog.Record {
	s := v.Schema
	value := schemaValue{Subject: v.Subject, Version: v.Number, ID: s.ID, Definition: s.Definition, Deleted: v.Deleted}
	if s.Type == schema.Avro {
		value.Type = ""
	}
	if s.GUID != s.digest {
		value.GUID = s.GUID.String()
	}
	return newRecord(schemaKey(v.Subject, v.Number), value)
}

func (c *Catalog) maxIDRecord(context string) statelog.Record {
	return newRecord(subjectKey(keyNoop, Qualify(context, maxIDSubject)), maxIDValue{c.maxIDs[context]})
}
