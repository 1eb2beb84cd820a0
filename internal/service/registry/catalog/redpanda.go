package catalog

import (
	"encoding/json"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/client/statelog"
)

// Redpanda's registry has no leader. Each node writes a record with the offset that it expects in the key, as "seq", and the
// record counts only if it has got that offset. A mirror keeps offsets, so a copy of that topic can be read in the same way.

// ApplyAt is Apply for a record whose offset is known. It implements statelog.OffsetReader.
func (c *Catalog) ApplyAt(offset int64, key, value []byte) error {
	var k recordKey
	if err := json.Unmarshal(key, &k); err != nil || k.Seq == nil {
		return c.Apply(key, value)
	}

	// No writer expects a later offset than it gets. Such a record is in a copy with other offsets, where nothing can be told.
	if value != nil && *k.Seq < offset {
		return nil
	}

	subject := Qualify(DefaultContext, k.Subject)
	if k.Type == keyDeleteSubject && value != nil {
		c.applyDeleteSubject(subject, &deleteSubjectValue{Version: math.MaxInt32})
	} else if err := c.Apply(key, value); err != nil {
		return err
	}

	own := string(subjectKey(k.Type, subject))
	if k.Type == keySchema {
		own = string(schemaKey(subject, k.Version))
	}

	c.aliases[own] = slices.DeleteFunc(c.aliases[own], func(alias string) bool { return alias == string(key) })
	if value != nil {
		c.aliases[own] = append(c.aliases[own], string(key))
	}
	return nil
}

// WithAliases adds to each tombstone those for Redpanda's keys of the same thing. Compaction would otherwise keep their records
// after the tombstone is gone, and what was deleted would come back.
func (c *Catalog) WithAliases(records []statelog.Record) (all []statelog.Record) {
	for _, r := range records {
		if r.Value == nil {
			for _, alias := range c.aliases[string(r.Key)] {
				all = append(all, tombstone([]byte(alias)))
			}
		}
		all = append(all, r)
	}
	return all
}
