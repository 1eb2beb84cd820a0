package catalog

import (
	"cmp"
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/data/schema"
)

// Filter selects versions by whether they are soft-deleted.
type Filter int

// The filters.
const (
	Live Filter = iota
	IncludeDeleted
	OnlyDeleted
)

// Matches reports whether the filter selects a version.
func (f Filter) Matches(v *Version) bool {
	return f == IncludeDeleted || v.Deleted == (f == OnlyDeleted)
}

// Select returns the versions that the filter selects, in a new slice.
func (f Filter) Select(versions []*Version) []*Version {
	return slices.DeleteFunc(slices.Clone(versions), func(v *Version) bool { return !f.Matches(v) })
}

// Contexts returns the names of all contexts, sorted.
func (c *Catalog) Contexts() []string {
	return append([]string{DefaultContext}, slices.Sorted(maps.Keys(c.contexts))...)
}

// Subjects returns the subjects with a prefix, sorted. With OnlyDeleted, those are the subjects without a live version.
func (c *Catalog) Subjects(prefix string, f Filter) []string {
	subjects := []string{}
	for subject, versions := range c.subjects {
		if hasPrefix(subject, prefix) && (f == IncludeDeleted || slices.ContainsFunc(versions, Live.Matches) == (f == Live)) {
			subjects = append(subjects, subject)
		}
	}
	slices.Sort(subjects)
	return subjects
}

// Versions returns the versions of a subject in ascending order.
func (c *Catalog) Versions(subject string, f Filter) ([]*Version, error) {
	if err := c.checkExists(subject, f); err != nil {
		return nil, err
	}
	return f.Select(c.subjects[subject]), nil
}

// Version returns a version of a subject. Latest is the newest one that is not deleted.
func (c *Catalog) Version(subject string, number int32, f Filter) (*Version, error) {
	if err := c.checkExists(subject, f); err != nil {
		return nil, err
	}
	v, _ := c.find(subject, number)
	if number == Latest {
		v = cmp.Or(c.newest(subject, Live.Matches), c.newest(subject, f.Matches))
	}
	if v == nil || !f.Matches(v) {
		return nil, Errorf(VersionNotFound, "Version %d of subject %q not found.", number, subject)
	}
	return v, nil
}

// VersionWith returns the newest version of a subject that has these metadata properties.
func (c *Catalog) VersionWith(subject string, properties map[string]string, f Filter) (*Version, error) {
	if err := c.checkExists(subject, f); err != nil {
		return nil, err
	}
	v := c.newest(subject, func(v *Version) bool {
		for key, value := range properties {
			if have, ok := v.Schema.Metadata.properties()[key]; !ok || have != value {
				return false
			}
		}
		return f.Matches(v)
	})
	if v == nil {
		return nil, Errorf(SchemaNotFound, "No version of subject %q has these metadata properties.", subject)
	}
	return v, nil
}

// Schema returns the schema with an id in the context of a subject, which may be empty. If the default context lacks the id,
// it also looks for a subject of the same name in other contexts.
func (c *Catalog) Schema(id int32, subject string) (*Schema, error) {
	context, name := Split(subject)
	if s := c.schemas[schemaID{context, id}]; s != nil {
		return s, nil
	}
	if context == DefaultContext && name != "" {
		for _, other := range c.Contexts() {
			qualified := Qualify(other, name)
			s := c.schemas[schemaID{other, id}]
			if s != nil && slices.ContainsFunc(s.Versions, func(v *Version) bool { return v.Subject == qualified }) {
				return s, nil
			}
		}
	}
	return nil, Errorf(SchemaNotFound, "Schema %d not found.", id)
}

// SchemasByGUID returns the schemas with a GUID, at least one. Each context may have its own.
func (c *Catalog) SchemasByGUID(guid schema.GUID) ([]*Schema, error) {
	schemas := slices.DeleteFunc(slices.Clone(c.byGUID[guid]), func(s *Schema) bool { return s.GUID != guid })
	if len(schemas) == 0 {
		return nil, Errorf(SchemaNotFound, "Schema %s not found.", guid)
	}
	return schemas, nil
}

// Referrers returns the live versions whose schemas reference a version.
func (c *Catalog) Referrers(v *Version) []*Version {
	return slices.Compact(Live.Select(c.referrers[versionID{v.Subject, v.Number}]))
}

// ParseGUID parses a GUID in the form of a UUID.
func ParseGUID(text string) (schema.GUID, error) {
	b, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(b) != len(schema.GUID{}) {
		return schema.GUID{}, Errorf(SchemaNotFound, "%q is not a GUID.", text)
	}
	return schema.GUID(b), nil
}

// checkExists refuses a subject without versions. Unless the filter is Live, soft-deleted versions count.
func (c *Catalog) checkExists(subject string, f Filter) error {
	if len(c.subjects[subject]) == 0 || f == Live && c.newest(subject, Live.Matches) == nil {
		return Errorf(SubjectNotFound, "Subject %q not found.", subject)
	}
	return nil
}

// newest returns the newest version of a subject that matches, or nil.
func (c *Catalog) newest(subject string, matches func(*Version) bool) *Version {
	for _, v := range slices.Backward(c.subjects[subject]) {
		if matches(v) {
			return v
		}
	}
	return nil
}

// subjectsIn returns the subjects of a scope: the subject itself, or all in a context.
func (c *Catalog) subjectsIn(scope string) []string {
	switch context, name := Split(scope); {
	case name != "":
		return []string{scope}
	case context == globalContext:
		return c.Subjects(AllContexts, IncludeDeleted)
	}
	return c.Subjects(scope, IncludeDeleted)
}
