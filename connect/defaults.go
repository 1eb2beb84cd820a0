package connect

import (
	"cmp"
	"strings"
)

// Defaults replaces the nulls in optional fields with the fields' defaults, for users who ask for Java's behavior. That changes
// the data, so it counts them and warns. It is not safe for concurrent use.
//
// A nil *Defaults keeps the nulls of optional fields, except in source.snapshot of a change event. That is no data of the user,
// and Debezium's consumers expect "false" there.
type Defaults struct {
	// Remedy is the setting that keeps nulls, such as replace.null.with.default=false.
	Remedy string
	// Warn is usually [Env.Warn]. It is called each time that the count has doubled, and may be nil.
	Warn func(message string, args ...any)

	first string // names the first field, so that all warnings are one in the task's status
	tally Tally[struct{}]
}

// Field returns the value of a struct's field i, or what replaces it if it is null.
func (d *Defaults) Field(s *Struct, i int) any {
	if v := s.Values[i]; v != nil {
		return v
	}

	return d.For(s.Schema.Fields[i])
}

// For returns what replaces a null in a field, which is nil if it has no default. A value outside of a struct has no name.
func (d *Defaults) For(f Field) any {
	switch {
	case f.Schema == nil || f.Schema.Default == nil:
		return nil
	case !f.Schema.Optional, isSnapshotMark(f):
	case d == nil:
		return nil
	default:
		d.report(f.Name)
	}

	return f.Schema.Default
}

// Count returns how many nulls it has replaced.
func (d *Defaults) Count() uint64 { return d.tally.counts[struct{}{}] }

func (d *Defaults) report(field string) {
	count, warn := d.tally.Add(struct{}{})
	if !warn || d.Warn == nil {
		return
	}

	d.first = cmp.Or(d.first, field, "(unnamed)")
	d.Warn("a null was replaced with its field's default; to keep nulls, set "+d.Remedy,
		"event", "connect_null_replaced", "field", d.first, "count", count)
}

// isSnapshotMark reports whether f is the field source.snapshot of a change event, where null means the same as the default.
func isSnapshotMark(f Field) bool {
	return f.Name == "snapshot" && strings.HasPrefix(f.Schema.Parameters["allowed"], "true,")
}
