package rest

import (
	"context"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// layout turns the results of a query into JSON values.
type layout struct {
	ctx    context.Context
	query  *engine.Query
	fields []types.Field
	// framed puts each value into an object that says what it is, as /query does. Otherwise a row is an array.
	framed bool
	// protobuf encodes the rows of a framed layout, and protoFile describes them, if the caller has asked for that.
	protobuf  format.Codec
	protoFile string
	buffer    []byte
}

func newLayout(ctx context.Context, q *engine.Query, framed bool, media string) (layout, error) {
	l := layout{ctx: ctx, query: q, fields: q.Plan.Fields(), framed: framed || media == mediaKSQL || media == mediaProtobuf}
	if media == mediaProtobuf {
		o := format.Options{Spec: format.Spec{Format: format.ProtobufNoSR}, Columns: l.fields}
		if err := o.Check(l.fields); err != nil {
			return l, fmt.Errorf("the result cannot be sent as Protobuf: %w", err)
		}
		l.protobuf, l.protoFile = format.New(o), o.ProtoFile()
	}
	return l, nil
}

// header returns the value that comes before the rows.
func (l *layout) header(warnings []object) []byte {
	header := object{"queryId": l.query.ID}
	if len(warnings) > 0 {
		header["warnings"] = warnings
	}
	p := l.query.Plan
	names, typeNames, columns := []string{}, []string{}, []string{}
	for _, c := range p.Columns {
		column := c.Field.String()
		if c.Key != 0 && p.Mode == plan.Pull && p.Root.Table {
			column += " KEY"
		}
		names, typeNames, columns = append(names, c.Name), append(typeNames, c.Type.String()), append(columns, column)
	}
	if !l.framed {
		header["columnNames"], header["columnTypes"] = names, typeNames
		return marshal(header)
	}
	if header["schema"] = strings.Join(columns, ", "); l.protobuf != nil {
		header["protoSchema"] = l.protoFile
	}
	return marshal(object{"header": header})
}

// row returns the value for a change, which is valid until the next call. It returns nil for a tombstone that the caller would
// take for a row, unless that has asked for events.
func (l *layout) row(c exec.Change, events bool) ([]byte, error) {
	var before, after string
	switch {
	case l.protobuf != nil:
		message, err := l.protobuf.Append(l.ctx, []byte{}, c.Row)
		row := object{"protobufBytes": message}
		if c.Deleted {
			row["tombstone"] = true
		}
		return marshal(object{"row": row}), err
	case l.framed && c.Deleted:
		before, after = `{"row":{"columns":`, `,"tombstone":true}}`
	case l.framed:
		before, after = `{"row":{"columns":`, `}}`
	case c.Deleted && events:
		before, after = `{"tombstone":`, `}`
	case c.Deleted:
		return nil, nil
	}

	value := append(types.TimesAsText.AppendArray(append(l.buffer, before...), c.Row, l.fields), after...)
	l.buffer = reusable(value)
	return value, nil
}
