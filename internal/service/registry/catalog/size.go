package catalog

import "github.com/klamm/klamm/internal/client"

const (
	// itemBytes is what a schema, a version or a setting takes besides its texts, with its entries in the indexes.
	itemBytes = 300
	// entryBytes is what a reference, a tag or a property takes besides its texts.
	entryBytes = 64
)

// Bytes estimates the memory that the catalog takes.
func (c *Catalog) Bytes() int64 { return c.bytes }

// Bytes estimates the memory that a definition takes.
func (d Definition) Bytes() int64 {
	n := itemBytes + len(d.Text) + len(d.RuleSet) + d.Metadata.bytes()
	for _, r := range d.References {
		n += entryBytes + len(r.Name) + len(r.Subject)
	}

	return int64(n)
}

// Bytes estimates the memory that a config takes.
func (c Config) Bytes() int64 {
	n := len(client.Deref(c.Alias)) + len(c.Group) + len(c.DefaultRuleSet) + len(c.OverrideRuleSet)
	return int64(n + c.DefaultMetadata.bytes() + c.OverrideMetadata.bytes())
}

// bytes leaves out the schema, which versions share.
func (v *Version) bytes() int64 {
	return scopeBytes(v.Subject) + int64(entryBytes*len(v.Schema.References))
}

func (m *Metadata) bytes() (n int) {
	if m == nil {
		return 0
	}

	for path, tags := range m.Tags {
		n += entryBytes + len(path)
		for _, tag := range tags {
			n += entryBytes + len(tag)
		}
	}

	for key, value := range m.Properties {
		n += entryBytes + len(key) + len(value)
	}

	return n
}

func scopeBytes(scope string) int64 { return int64(itemBytes + len(scope)) }
