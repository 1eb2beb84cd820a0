package format

import (
	"context"
	"maps"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/columntype"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/sql/types"
)

// RegisterForView registers the schema for the keys or the values of a materialized view, and returns the format that always
// writes with it. The view compares the bytes of its records, so those must not depend on the subject's latest version.
func (o Options) RegisterForView(ctx context.Context) (Spec, error) {
	if o.Registry == nil {
		return o.Spec, ErrNoRegistry
	}

	t, s := o.rowSchema()
	for i, column := range o.Columns {
		annotate(s.Fields[i].Schema, column.Type)
	}
	s.Optional = false

	text, err := convert.Derive(t, s)
	if err == nil {
		o.SchemaID, err = o.Registry.Register(ctx, o.Subject(), t, text)
	}
	if err != nil {
		return o.Spec, &SubjectError{o.Subject(), err}
	}

	return o.Spec, nil
}

// annotate names the type of a column in its schema, where Connect has no type for it. The names are Debezium's, which other
// sinks know too.
func annotate(s *connect.Schema, t types.Type) {
	if t.Kind == types.KindArray && !t.Elem.IsNested() {
		annotate(s.Value, *t.Elem)
		return
	}

	var columnType string
	switch {
	case t.IsNested():
		columnType = columntype.JSON
	case t.Kind == types.KindJSON:
		columnType, s.Name = columntype.JSON, "io.debezium.data.Json"
	case t.Kind == types.KindUUID:
		columnType, s.Name = columntype.UUID, "io.debezium.data.Uuid"
	case t.Kind == types.KindInterval:
		columnType = columntype.Interval
	case t.IsUnconstrained():
		columnType = columntype.Numeric
	case t.Kind == types.KindTimestamp && !t.Micro && t.Local: // Connect's timestamp would be an instant
		*s = connect.Schema{Type: connect.TypeInt64, Optional: true, Name: "io.debezium.time.Timestamp"}
		columnType, s.Parameters = columntype.Timestamp, map[string]string{convert.LogicalTypeParameter: "local-timestamp-millis"}
	case t.Kind == types.KindTimestamp && !t.Micro:
		columnType = columntype.TimestampTZ
	case !t.Micro:
		return
	case t.Kind == types.KindTime:
		columnType, s.Name = columntype.Time, "io.debezium.time.MicroTime"
	case t.Local:
		columnType, s.Name = columntype.Timestamp, "io.debezium.time.MicroTimestamp"
	default:
		columnType, s.Name = columntype.TimestampTZ, "io.debezium.time.MicroTimestamp"
	}

	parameters := map[string]string{columntype.Parameter: columnType}
	maps.Copy(parameters, s.Parameters)
	s.Parameters = parameters
}
