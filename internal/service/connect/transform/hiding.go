package transform

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

const keyOptionalFields = "klamm.optional.fields"

func optionalFieldsKey() connect.Key {
	return connect.Key{
		Name: keyOptionalFields, Type: connect.KeyList,
		Doc: "The fields to hide that a record may lack, or * for all. If it lacks another one, the task stops.",
	}
}

// missedField says that a record lacks a field that a transform is to hide. The value may then be under another name.
type missedField struct {
	name string
	// where describes a place that has a field of this name, or is empty.
	where string
}

func (m *missedField) Error() string {
	if m.where != "" {
		return fmt.Sprintf("the field %q is %s", m.name, m.where)
	}

	return fmt.Sprintf("a record has no field %q; correct the name, add a predicate, or list it in the transform's %s if records "+
		"may lack it", m.name, keyOptionalFields)
}

// hiding returns change with a guard, which stops at a record in which it would not find one of the fields to hide.
func hiding(config settings, names []string, change partTransform) partTransform {
	if len(names) == 0 {
		return change
	}

	optional := config.List(keyOptionalFields)
	return func(r *connect.Record, s *connect.Schema, v any) (*connect.Schema, any, error) {
		if !values.HasFields(v) || isAboutCapture(s) {
			return change(r, s, v)
		}

		for _, name := range names {
			if _, found := values.Field(v, name, nil); found {
				continue
			}

			where := findElsewhere(s, v, name)
			if where != "" || !slices.Contains(optional, name) && !slices.Contains(optional, "*") {
				return nil, nil, &missedField{name: name, where: where}
			}
		}

		return change(r, s, v)
	}
}

// isAboutCapture reports whether a schema is one of Debezium's heartbeats, transactions or changes of schemas, which have no
// rows.
func isAboutCapture(s *connect.Schema) bool {
	return s != nil && strings.HasPrefix(s.Name, "io.debezium.connector.")
}

// findElsewhere describes where a value has a field that its top level lacks: in a row of a change event, or in other letters.
func findElsewhere(s *connect.Schema, v any, name string) string {
	column := strings.TrimPrefix(strings.TrimPrefix(name, "after."), "before.")
	for _, part := range []string{"after", "before"} {
		row, _ := values.Field(v, part, nil)
		if spelling(fieldSchema(s, part), row, column) != "" {
			return "inside a change event; use the source's column.exclude.list or column.mask.with.N.chars, " +
				"or put ExtractNewRecordState first"
		}
	}

	if other := spelling(s, v, name); other != "" {
		return fmt.Sprintf("spelled %q in the record; correct the name", other)
	}

	return ""
}

// spelling returns the name of a field that equals name in any letter case, or "".
func spelling(s *connect.Schema, v any, name string) string {
	if s != nil {
		for _, f := range s.Fields {
			if strings.EqualFold(f.Name, name) {
				return f.Name
			}
		}
	}

	members, _ := v.(map[string]any)
	for member := range members {
		if strings.EqualFold(member, name) {
			return member
		}
	}

	return ""
}
