package catalog

import (
	"crypto/md5"
	"encoding/binary"
	"encoding/json"
	"io"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/klamm/klamm/internal/data/schema"
)

// Latest is the version number that stands for the newest version of a subject.
const Latest = -1

// Definition is the content of a schema, with the field names of the REST API.
type Definition struct {
	Type       schema.Type `json:"schemaType,omitempty"` // empty means Avro in requests and records
	References []Reference `json:"references,omitempty"`
	Metadata   *Metadata   `json:"metadata,omitempty"`
	// RuleSet has the data contract rules that another registry stored. They are served unchanged, and new ones are refused.
	RuleSet json.RawMessage `json:"ruleSet,omitempty"`
	Text    string          `json:"schema"`
}

// Reference says which version of a subject a schema means by a name.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"` // in the context of the schema, unless it names another
	Version int32  `json:"version"`
}

// Schema is what an id stands for. Only Versions changes once it exists.
type Schema struct {
	Definition
	Context  string
	ID       int32
	GUID     schema.GUID
	Versions []*Version // that have this schema, including soft-deleted ones

	digest schema.GUID // equals GUID, unless another registry stored a different one
	hashes atomic.Pointer[textHashes]
}

// guids returns the keys of the schema in Catalog.byGUID.
func (s *Schema) guids() []schema.GUID { return slices.Compact([]schema.GUID{s.GUID, s.digest}) }

func (r Reference) target(context string) versionID {
	return versionID{Qualify(context, r.Subject), r.Version}
}

// digest returns the GUID that Confluent's registry derives from a definition, so that both agree on the GUIDs in records.
func (d Definition) digest() schema.GUID {
	h := md5.New()
	write := func(texts ...string) {
		for _, text := range texts {
			_, _ = io.WriteString(h, text)
		}
	}
	write(d.Text)
	for _, r := range d.References {
		write(r.Name, r.Subject)
		h.Write(binary.BigEndian.AppendUint32(nil, uint32(r.Version)))
	}
	if m := d.Metadata; m != nil {
		write("\x01")
		for _, path := range slices.Sorted(maps.Keys(m.Tags)) {
			write(path)
			write(slices.Sorted(slices.Values(m.Tags[path]))...)
		}
		for _, key := range slices.Sorted(maps.Keys(m.Properties)) {
			write(key, m.Properties[key])
		}
	}
	return schema.GUID(h.Sum(nil))
}

// equal reports whether two definitions are the same. Digests do not prove that, because MD5 has collisions.
func (d Definition) equal(other Definition) bool {
	return d.Type == other.Type && d.Text == other.Text && slices.Equal(d.References, other.References) &&
		reflect.DeepEqual(d.Metadata, other.Metadata) && hasRules(d.RuleSet) == hasRules(other.RuleSet)
}

// hasRules reports whether a rule set has a rule. Clients send empty ones.
func hasRules(ruleSet json.RawMessage) bool {
	if len(ruleSet) == 0 {
		return false
	}
	var set struct{ MigrationRules, DomainRules, EncodingRules []json.RawMessage }
	return json.Unmarshal(ruleSet, &set) != nil || len(set.MigrationRules)+len(set.DomainRules)+len(set.EncodingRules) > 0
}

// refuseRules returns the error for a field with data contract rules.
func refuseRules(field string) error {
	return Errorf(InvalidRuleSet, "%s is not supported: this registry has no data contract rules and no encryption. Remove it.", field)
}
