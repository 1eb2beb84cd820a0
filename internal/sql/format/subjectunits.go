package format

import (
	"context"
	"strconv"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/values"
	"github.com/klamm/klamm/internal/sql/types"
)

// SubjectUnits is a schema for some columns that keeps the units of their subject's latest version: what a time counts,
// and the scale of a decimal. A registry calls another unit compatible, but readers with the old schema would misread it.
type SubjectUnits struct {
	// Differ is set if the columns' own schema has other units.
	Differ bool
	// Truncated names the columns that lose their microseconds.
	Truncated []string
	// Rescaled names the columns that get another scale, because the subject's decimal cannot hold them.
	Rescaled []string

	format Format
	schema *connect.Schema
}

// SubjectUnits compares the columns with their subject. It returns nil if that has no schema to compare with.
func (o Options) SubjectUnits(ctx context.Context) (*SubjectUnits, error) {
	if o.Format != Avro && o.Format != JSONSchema || o.SchemaID != 0 || o.Registry == nil || len(o.Columns) == 0 {
		return nil, nil
	}

	var latest *schemaWriter
	id, err := o.Registry.Latest(ctx, o.Subject())
	if err == nil {
		latest, err = o.lookUp(ctx, o.Registry, id)
	}
	if IsOutage(err) {
		return nil, err
	}
	if latest == nil || latest.schema == nil {
		return nil, nil // the registry decides whether it takes the columns' own schema
	}

	path := ""
	if o.Unwrapped {
		path = o.Columns[0].Name
	}

	u := &SubjectUnits{format: o.Format}
	_, own := o.rowSchema()
	u.schema = u.keep(path, o.rowType(), own, latest.schema)
	return u, nil
}

// RegisterWith registers the schema with a subject's units, and returns the format that always writes with it.
func (o Options) RegisterWith(ctx context.Context, units *SubjectUnits) (Spec, error) {
	t, text, err := o.derive(units)
	if err == nil {
		o.SchemaID, err = o.Registry.Register(ctx, o.Subject(), t, text)
	}
	if err != nil {
		return o.Spec, &SubjectError{o.Subject(), err}
	}

	o.KeepsUnits = true
	return o.Spec, nil
}

// keep returns own, the schema of a type, with the units of old. It may change own.
func (u *SubjectUnits) keep(path string, t types.Type, own, old *connect.Schema) *connect.Schema {
	switch {
	case t.Kind == types.KindStruct:
		if path != "" {
			path += "."
		}
		for i, f := range t.Fields {
			if j := fieldIndex(old, f.Name); j >= 0 {
				own.Fields[i].Schema = u.keep(path+f.Name, f.Type, own.Fields[i].Schema, old.Fields[j].Schema)
			}
		}
	case t.Kind == types.KindMap && isEntryList(old):
		own.Value = u.keep(path, *t.Elem, own.Value, old.Value.Fields[1].Schema)
	case t.Elem != nil && old.Value != nil:
		own.Value = u.keep(path, *t.Elem, own.Value, old.Value)
	case own.Name == connect.DecimalName && old.Name == connect.DecimalName && u.format == Avro: // JSON spells the point
		return u.keepScale(path, t, own, old)
	case t.IsTemporal():
		return u.keepTimeUnit(path, t, own, old)
	}
	return own
}

func (u *SubjectUnits) keepTimeUnit(path string, t types.Type, own, old *connect.Schema) *connect.Schema {
	unit := timeUnitOf(old)
	logical := old.Parameters[convert.LogicalTypeParameter]
	kept := &connect.Schema{Type: old.Type, Name: old.Name, Version: old.Version}

	switch {
	case old.Name == connect.TimestampName:
		unit = timeUnit{types.KindTimestamp, 1}
		kept = connect.TimestampSchema()
	case old.Name == connect.TimeName:
		unit = timeUnit{types.KindTime, 1}
		kept = connect.TimeSchema()
	case logical != "":
		kept.Parameters = map[string]string{convert.LogicalTypeParameter: logical}
	}

	sameLogical := kept.Parameters[convert.LogicalTypeParameter] == own.Parameters[convert.LogicalTypeParameter]
	if unit.kind != t.Kind || kept.Name == own.Name && sameLogical {
		return own
	}

	u.Differ = true
	if t.Micro && unit.perMilli == 1 {
		u.Truncated = append(u.Truncated, path)
	}

	kept.Optional = true
	return kept
}

func (u *SubjectUnits) keepScale(path string, t types.Type, own, old *connect.Schema) *connect.Schema {
	scale, err := values.Scale(old)
	if err != nil || scale == t.Scale {
		return own
	}

	precision, _ := strconv.Atoi(old.Parameters[precisionParameter])
	if scale < t.Scale || precision-scale < t.Precision-t.Scale {
		u.Rescaled = append(u.Rescaled, path)
		return own
	}

	u.Differ = true
	return connectSchema(types.DecimalOf(precision, scale), "")
}
