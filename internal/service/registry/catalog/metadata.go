package catalog

import "maps"

// versionProperty is the property in which a schema carries its version number, which makes its id unique.
const versionProperty = "confluent:version"

// Metadata are the tags and properties of a schema.
type Metadata struct {
	Tags       map[string][]string `json:"tags,omitempty"`
	Properties map[string]string   `json:"properties,omitempty"`
	Sensitive  []string            `json:"sensitive,omitempty"` // properties that another registry has encrypted
}

// properties returns the properties of metadata that may be nil.
func (m *Metadata) properties() map[string]string {
	if m == nil {
		return nil
	}
	return m.Properties
}

// check refuses what needs encryption. field is the name of the metadata in the request.
func (m *Metadata) check(field string) error {
	if m != nil && len(m.Sensitive) > 0 {
		return Errorf(NotPermitted, "%s.sensitive is not supported: this registry has no encryption. Keep secrets out of schemas.", field)
	}
	return nil
}

// mergeMetadata returns a copy in which later layers win, or nil if that is empty.
func mergeMetadata(layers ...*Metadata) *Metadata {
	merged := &Metadata{}
	for _, m := range layers {
		if m != nil {
			merged.Tags = overlay(merged.Tags, m.Tags)
			merged.Properties = overlay(merged.Properties, m.Properties)
			merged.Sensitive = append(merged.Sensitive, m.Sensitive...)
		}
	}
	if merged.Tags == nil && merged.Properties == nil && merged.Sensitive == nil {
		return nil
	}
	return merged
}

// overlay copies entries to dst, which it creates only if there are any.
func overlay[V any](dst, entries map[string]V) map[string]V {
	if dst == nil && len(entries) > 0 {
		dst = make(map[string]V, len(entries))
	}
	maps.Copy(dst, entries)
	return dst
}

// withoutVersion returns a copy without versionProperty.
func (m *Metadata) withoutVersion() *Metadata {
	m = mergeMetadata(m)
	delete(m.properties(), versionProperty)
	return mergeMetadata(m)
}
