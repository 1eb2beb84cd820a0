package catalog

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/klamm/klamm/internal/protocol/schema"
	"github.com/klamm/klamm/internal/protocol/schema/formats"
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

// textHashes identify the text of a schema as this registry prints it. Another registry may have stored it differently.
type textHashes struct{ canonical, normalized [sha256.Size]byte }

// Parse parses a definition with the schemas that it references. context is where its references are looked up.
func (c *Catalog) Parse(context string, d Definition) (schema.Schema, error) {
	var imports []schema.Import
	if err := c.collectImports(context, d.References, map[Reference]bool{}, &imports); err != nil {
		return nil, err
	}
	parsed, err := formats.Parse(d.Type, d.Text, imports)
	switch {
	case errors.Is(err, schema.ErrTooLarge):
		return nil, Errorf(SchemaTooLarge, "The schema is too large: %s", err)
	case err != nil:
		return nil, Errorf(InvalidSchema, "The schema is invalid: %s", err)
	}
	return parsed, nil
}

// collectImports appends the schemas behind references, each after its own. seen is false for those in progress.
func (c *Catalog) collectImports(context string, references []Reference, seen map[Reference]bool, imports *[]schema.Import) error {
	for _, r := range references {
		r.Subject = Qualify(context, r.Subject)
		if done, ok := seen[r]; done {
			continue
		} else if ok {
			return Errorf(InvalidSchema, "The references form a cycle through version %d of subject %q.", r.Version, r.Subject)
		}
		if seen[r] = false; len(seen) > schema.MaxImports {
			return Errorf(SchemaTooLarge, "The schema references more than %d others.", schema.MaxImports)
		}
		v, _ := c.find(r.Subject, r.Version)
		if v == nil {
			return missingReference(r)
		}
		if err := c.collectImports(v.Schema.Context, v.Schema.References, seen, imports); err != nil {
			return err
		}
		seen[r] = true
		*imports = append(*imports, schema.Import{Name: r.Name, Text: v.Schema.Text})
	}
	return nil
}

func missingReference(r Reference) error {
	return Errorf(InvalidSchema, "Reference %q needs version %d of subject %q, which does not exist. Register that first.",
		r.Name, r.Version, r.Subject)
}

// hashesOf returns the hashes of a stored schema. They are zero if it cannot be parsed.
func (c *Catalog) hashesOf(s *Schema) textHashes {
	if h := s.hashes.Load(); h != nil {
		return *h
	}
	parsed, err := c.Parse(s.Context, s.Definition)
	if err != nil {
		return textHashes{} // not kept, because a missing reference may still be imported
	}
	h := hashTexts(parsed)
	s.hashes.Store(&h)
	return h
}

func hashTexts(s schema.Schema) textHashes {
	return textHashes{sha256.Sum256([]byte(s.Canonical())), sha256.Sum256([]byte(s.Normalized()))}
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
