// Package catalog is the state of a schema registry and its rules: subjects, versions, ids, settings and compatibility.
//
// The state changes only through Apply, which takes the records of the topic _schemas in Confluent's format. Register, the
// deletions and the setters decide, and return the records to write. A Catalog does no I/O and has no lock. Apply and Reset need
// exclusive access, and the other methods may run concurrently. Methods that take a context parse schemas. They charge the
// context's account for that, and stop when it ends.
package catalog

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/data/schema"
)

// Catalog holds all subjects, schemas and settings. Methods take subjects in the form that Qualify returns.
type Catalog struct {
	defaultLevel Level

	subjects  map[string][]*Version // in ascending order, including soft-deleted ones
	schemas   map[schemaID]*Schema
	byGUID    map[schema.GUID][]*Schema
	referrers map[versionID][]*Version // the versions whose schemas reference a version
	maxIDs    map[string]int32         // by context: the highest id ever used
	floor     floor                    // for new ids
	contexts  map[string]bool          // except the default context
	configs   map[string]Config        // by scope
	modes     map[string]Mode          // by scope
	aliases   map[string][]string      // by our key: Redpanda's keys of the same thing
	versions  int                      // in all subjects
	bytes     int64                    // about the memory that all of that takes
}

// Version is a schema under a subject.
type Version struct {
	Subject string
	Number  int32
	Deleted bool // softly: the schema can still be found by its id
	Schema  *Schema
}

type schemaID struct {
	context string
	id      int32
}

type versionID struct {
	subject string
	number  int32
}

// New returns an empty catalog. The level applies where no config sets one.
func New(defaultLevel Level) *Catalog {
	c := &Catalog{defaultLevel: defaultLevel}
	c.Reset()
	return c
}

// Reset forgets all records.
func (c *Catalog) Reset() {
	*c = Catalog{
		defaultLevel: c.defaultLevel,
		subjects:     map[string][]*Version{},
		schemas:      map[schemaID]*Schema{},
		byGUID:       map[schema.GUID][]*Schema{},
		referrers:    map[versionID][]*Version{},
		maxIDs:       map[string]int32{},
		contexts:     map[string]bool{},
		configs:      map[string]Config{},
		modes:        map[string]Mode{},
		aliases:      map[string][]string{},
	}
}

// Size returns the number of subjects and of ids, including soft-deleted ones.
func (c *Catalog) Size() (subjects, schemas int) { return len(c.subjects), len(c.schemas) }

// VersionCount returns the number of versions in all subjects, including soft-deleted ones.
func (c *Catalog) VersionCount() int { return c.versions }

// find returns a version, deleted or not, or nil. i is its place among the versions of its subject.
func (c *Catalog) find(subject string, number int32) (v *Version, i int) {
	versions := c.subjects[subject]
	i, found := slices.BinarySearchFunc(versions, number, func(v *Version, n int32) int { return cmp.Compare(v.Number, n) })
	if !found {
		return nil, i
	}
	return versions[i], i
}

// add adds a version that does not exist, and its schema if that is new.
func (c *Catalog) add(v *Version) {
	_, i := c.find(v.Subject, v.Number)
	c.subjects[v.Subject] = slices.Insert(c.subjects[v.Subject], i, v)
	s := v.Schema
	if len(s.Versions) == 0 {
		c.bytes += s.Bytes()
		c.schemas[schemaID{s.Context, s.ID}] = s
		for _, guid := range s.guids() {
			c.byGUID[guid] = append(c.byGUID[guid], s)
		}
	}
	c.versions++
	c.bytes += v.bytes()
	s.Versions = append(s.Versions, v)
	for _, r := range s.References {
		target := r.target(s.Context)
		c.referrers[target] = append(c.referrers[target], v)
	}
	c.maxIDs[s.Context] = max(c.maxIDs[s.Context], s.ID)
	if s.Context != DefaultContext {
		c.contexts[s.Context] = true
	}
}

// remove removes a version, and its schema if no other version has it.
func (c *Catalog) remove(v *Version) {
	c.versions--
	c.bytes -= v.bytes()
	removeFrom(c.subjects, v.Subject, v)
	s := v.Schema
	for _, r := range s.References {
		removeFrom(c.referrers, r.target(s.Context), v)
	}
	s.Versions = slices.DeleteFunc(s.Versions, func(other *Version) bool { return other == v })
	if len(s.Versions) == 0 {
		c.bytes -= s.Bytes()
		delete(c.schemas, schemaID{s.Context, s.ID})
		for _, guid := range s.guids() {
			removeFrom(c.byGUID, guid, s)
		}
	}
}

// removeFrom removes an item from a list in a map, and the list if it becomes empty.
func removeFrom[K, V comparable](lists map[K][]V, key K, item V) {
	if i := slices.Index(lists[key], item); i >= 0 {
		lists[key] = slices.Delete(lists[key], i, i+1)
	}
	if len(lists[key]) == 0 {
		delete(lists, key)
	}
}
