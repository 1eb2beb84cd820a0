// Package changes collects the differences between two schemas, within the limits on a comparison.
package changes

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
)

// List is a comparison in progress. The zero value is ready to use.
type List struct {
	changes         []schema.Change
	breaking, other int
	steps, depth    int
	exceeded        bool
}

// Spend counts n steps, and reports whether the comparison may go on.
func (l *List) Spend(n int) bool {
	l.steps += n
	l.exceeded = l.exceeded || l.steps > schema.MaxCompareSteps
	return !l.exceeded
}

// Enter descends one level, and reports whether the comparison may go on. If so, the caller must call Leave.
func (l *List) Enter() bool {
	l.exceeded = l.exceeded || l.depth >= schema.MaxCompareDepth
	if !l.Spend(1) {
		return false
	}
	l.depth++
	return true
}

// Leave returns from the level of the last Enter.
func (l *List) Leave() { l.depth-- }

// Add records a change. Arguments that are strings come from the schemas, and are shortened.
func (l *List) Add(breaking bool, rule, path, format string, args ...any) {
	count := &l.other
	if breaking {
		count = &l.breaking
	}
	if *count++; *count > schema.MaxChanges || l.exceeded {
		return
	}
	args = slices.Clone(args)
	for i, a := range args {
		if v := reflect.ValueOf(a); v.Kind() == reflect.String {
			args[i] = walk.Clip(v.String())
		}
	}
	l.changes = append(l.changes, schema.Change{Rule: rule, Path: path, Message: fmt.Sprintf(format, args...), Breaking: breaking})
}

// Reserved checks the names that the metadata reserves. hasField reports whether the new schema has a top-level field.
func (l *List) Reserved(o schema.Options, hasField func(name string) bool) {
	reserved := reservedNames(o.Metadata)
	for _, name := range reservedNames(o.OldMetadata) {
		if _, kept := slices.BinarySearch(reserved, name); !kept {
			l.Add(true, "RESERVED_PROPERTY_REMOVED", name, "The name %s is no longer reserved. Keep it in %s.", name,
				schema.ReservedProperty)
		}
	}
	for _, name := range reserved {
		if hasField(name) {
			l.Add(true, "RESERVED_PROPERTY_CONFLICTS_WITH_PROPERTY", name, "The name %s is reserved. Rename the field.", name)
		}
	}
}

func reservedNames(metadata map[string]string) []string {
	names := strings.FieldsFunc(metadata[schema.ReservedProperty], func(r rune) bool { return r == ',' || r == ' ' })
	slices.Sort(names)
	return names
}

// Result returns the changes. A comparison that exceeded a limit has no verdict, which counts as breaking.
func (l *List) Result() []schema.Change {
	if !l.exceeded {
		return l.changes
	}
	message := fmt.Sprintf("Comparing the schemas takes more than %d steps or %d levels. Simplify them, or use the level NONE.",
		schema.MaxCompareSteps, schema.MaxCompareDepth)
	return append(l.changes, schema.Change{Rule: schema.RuleTooComplex, Message: message, Breaking: true})
}

// Join extends a path. It drops the start of a very long path, so that a step of a comparison has a bounded cost.
func Join(path, step string) string {
	const size = 500
	path += walk.Clip(step)
	if len(path) > size {
		return "..." + strings.ToValidUTF8(path[len(path)-size:], "")
	}
	return path
}

// OtherType returns the result for schemas of different formats.
func OtherType(old, updated schema.Schema) []schema.Change {
	message := fmt.Sprintf("The format changed from %s to %s. Use a new subject, or the level NONE.", old.Type(), updated.Type())
	return []schema.Change{{Rule: schema.RuleTypeChanged, Message: message, Breaking: true}}
}
