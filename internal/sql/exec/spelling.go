package exec

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// A table may have maxSpellings, and the text around the values of one may have maxLayoutBytes.
const (
	maxSpellings   = 16
	maxLayoutBytes = 4 << 10
)

// errIrregular says that the bytes of a key do not follow from its values.
var errIrregular = errors.New("the key has a spelling of its own")

// spelling is one way in which producers turn the keys of a table into bytes. The zero value is the way of SQL itself.
type spelling struct {
	// schemaID is for a format with a registry.
	schemaID int
	// A JSON object has its producer's names, order and white space. So it is texts[0], the value of columns[0], texts[1],
	// and so on.
	texts   []string
	columns []int
}

// speller writes the keys of a table in any spelling. It is not safe for concurrent use.
type speller struct {
	source  *plan.Source
	options format.Options
	byID    map[int]format.Codec
	members []format.Codec // for each column of a JSON object
}

func newSpeller(s *plan.Source, registry format.Registry) *speller {
	sp := &speller{source: s, options: s.FormatOptions(plan.KeyRole, registry), byID: map[int]format.Codec{}}
	if s.Key.Format != format.JSON || s.Key.Unwrapped {
		return sp
	}

	for _, column := range sp.options.Columns {
		o := sp.options
		o.Unwrapped, o.Columns = true, []types.Field{column}
		sp.members = append(sp.members, format.New(o))
	}
	return sp
}

// spell returns the bytes of a key without NULLs.
func (sp *speller) spell(ctx context.Context, s spelling, key types.Row) (spelled []byte, err error) {
	if s.texts == nil {
		if sp.byID[s.schemaID] == nil {
			o := sp.options
			o.SchemaID = s.schemaID
			sp.byID[s.schemaID] = format.New(o)
		}
		return sp.byID[s.schemaID].Append(ctx, []byte{}, key)
	}

	for i, column := range s.columns {
		if spelled, err = sp.members[column].Append(ctx, append(spelled, s.texts[i]...), key[column:column+1]); err != nil {
			return nil, err
		}
	}
	return append(spelled, s.texts[len(s.columns)]...), nil
}

// learn returns the known spellings, including a key's if it is new. Its error is errIrregular, or an outage of the registry.
func (sp *speller) learn(ctx context.Context, known []spelling, key types.Row, written []byte) ([]spelling, error) {
	var outage error
	explains := func(s spelling) bool {
		spelled, err := sp.spell(ctx, s, key)
		if err != nil && format.IsOutage(err) {
			outage = err
		}
		return err == nil && bytes.Equal(spelled, written)
	}

	if slices.ContainsFunc(known, explains) {
		return known, nil
	}
	if guess, ok := sp.guess(written); ok && len(known) < maxSpellings && explains(guess) {
		return append(known, guess), nil
	}

	if outage != nil {
		return known, outage
	}
	return known, errIrregular
}

// guess returns the only spelling that a key can have.
func (sp *speller) guess(written []byte) (_ spelling, ok bool) {
	switch {
	case sp.source.Key.Format.UsesRegistry():
		// Without an id, the codec would register a schema.
		h, _, err := schema.ParseHeader(written)
		return spelling{schemaID: int(h.ID)}, err == nil && h.ID > 0
	case sp.members != nil:
		return sp.layoutOf(written)
	}
	return spelling{}, true
}

// layoutOf returns the spelling of a JSON object.
func (sp *speller) layoutOf(object []byte) (s spelling, ok bool) {
	d := json.NewDecoder(bytes.NewReader(object))
	if open, _ := d.Token(); open != json.Delim('{') {
		return s, false
	}

	end := 0 // of the last value of a column
	for d.More() {
		token, _ := d.Token()
		name, _ := token.(string)

		var value json.RawMessage
		if d.Decode(&value) != nil {
			return s, false
		}

		column := slices.IndexFunc(sp.options.Columns, func(f types.Field) bool { return strings.EqualFold(f.Name, name) })
		if column >= 0 {
			after := int(d.InputOffset())
			s.texts, s.columns = append(s.texts, string(object[end:after-len(value)])), append(s.columns, column)
			end = after
		}
	}

	s.texts = append(s.texts, string(object[end:]))
	return s, len(strings.Join(s.texts, "")) <= maxLayoutBytes
}
