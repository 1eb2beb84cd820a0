package sqltest

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

const (
	// exactNumbers is the property that, if it is false, gives the doubles in a JSON topic the tolerance of other formats.
	exactNumbers = "use.exact.numeric.comparison"
	tolerance    = 0.000001
)

// checkOutputs compares all records of each topic that the case has outputs for.
func (r *run) checkOutputs() error {
	seen := map[string]int{}
	for _, want := range r.Outputs {
		source, err := r.sourceOf(want.Topic)
		if err != nil {
			return err
		}
		all, n := r.cluster.Records(want.Topic), seen[want.Topic]
		if seen[want.Topic]++; n == len(all) {
			return fmt.Errorf("topic %s ends after %d records; the next should have the value %s", want.Topic, n, compact(want.Value))
		}
		if err := r.compare(source, want, all[n]); err != nil {
			return fmt.Errorf("topic %s, record %d: %w", want.Topic, n+1, err)
		}
	}
	for _, want := range r.Outputs {
		if n := len(r.cluster.Records(want.Topic)); n > seen[want.Topic] {
			return fmt.Errorf("topic %s has %d records instead of %d", want.Topic, n, seen[want.Topic])
		}
	}
	return nil
}

func (r *run) compare(source *plan.Source, want Record, got *kgo.Record) error {
	key, err := splitWindow(source.Window, want, got.Key)
	if err != nil {
		return err
	}
	if err := r.comparePart(source.FormatOptions(plan.KeyRole, r.cluster.Registry()), want.Key, key); err != nil {
		return fmt.Errorf("the key %w", err)
	}
	if err := r.comparePart(source.FormatOptions(plan.ValueRole, r.cluster.Registry()), want.Value, got.Value); err != nil {
		return fmt.Errorf("the value %w", err)
	}
	if want.Timestamp != nil {
		if ms, _ := want.Timestamp.Int64(); ms != got.Timestamp.UnixMilli() && (ms != 0 || len(r.Inputs) > 0) {
			return fmt.Errorf("the timestamp is %d instead of %d", got.Timestamp.UnixMilli(), ms)
		}
	}
	same := len(want.Headers) == len(got.Headers)
	for i := 0; same && i < len(got.Headers); i++ {
		same = want.Headers[i].Key == got.Headers[i].Key && bytes.Equal(want.Headers[i].Value, got.Headers[i].Value)
	}
	if !same {
		return fmt.Errorf("the headers are %q instead of %q", got.Headers, want.Headers)
	}
	return nil
}

// splitWindow checks the window of a key, and returns the rest.
func splitWindow(w *plan.KeyWindow, want Record, key []byte) ([]byte, error) {
	if w == nil || key == nil {
		if want.Window != nil && key != nil {
			return nil, errors.New("the key has no window")
		}
		return key, nil
	}
	cut := func() int64 {
		n := binary.BigEndian.Uint64(key[len(key)-8:])
		key = key[:len(key)-8]
		return int64(n)
	}
	if len(key) < 8 || w.Kind == syntax.Session && len(key) < 16 {
		return nil, errors.New("the key has no window")
	}
	start := cut()
	end := start + w.Size.Milliseconds()
	if w.Kind == syntax.Session {
		end = cut()
	}
	// The key of a window with a fixed size has only its start.
	if want.Window == nil || want.Window.Start != start || w.Kind == syntax.Session && want.Window.End != end {
		return nil, fmt.Errorf("the window is from %d to %d, and the case expects another", start, end)
	}
	return key, nil
}

func (r *run) comparePart(o format.Options, want json.RawMessage, data []byte) error {
	got, t, err := r.decode(o, data)
	if err != nil {
		return fmt.Errorf("is unreadable: %w", err)
	}
	a, errA := jsontree.ParseSchema(compact(want))
	b, errB := jsontree.ParseSchema(string(got))
	exact := (o.Format == format.JSON || o.Format == format.JSONSchema) && textOf(r.Properties[exactNumbers]) != "false"
	if errA != nil || errB != nil || !matches(a, b, &t, exact) {
		return fmt.Errorf("is %s instead of %s", got, compact(want))
	}
	return nil
}

func compact(raw json.RawMessage) string {
	var out bytes.Buffer
	if json.Compact(&out, raw) != nil {
		return "null"
	}
	return out.String()
}

// matches compares as ksqlDB's runner does. got is nil for a missing member, and t is nil if the type is unknown.
func matches(want, got *jsontree.Value, t *types.Type, exact bool) bool {
	if t == nil {
		t = &types.Type{}
	}
	switch {
	case got == nil || got.Kind == jsontree.Null || want.Kind == jsontree.Null:
		return want.Kind == jsontree.Null && (got == nil || got.Kind == jsontree.Null)
	case t.Kind == types.KindDecimal:
		a, errA := types.ParseDecimal(want.Text)
		b, errB := types.ParseDecimal(got.Text)
		return errA == nil && errB == nil && a.Scale == b.Scale && a.Compare(b) == 0
	case t.Kind == types.KindDouble && want.Text != got.Text:
		a, errA := strconv.ParseFloat(want.Text, 64)
		b, errB := strconv.ParseFloat(got.Text, 64)
		return errA == nil && errB == nil && (a == b || !exact && math.Abs(a-b) < tolerance)
	case want.Kind != jsontree.Array && want.Kind != jsontree.Object:
		return want.Text == got.Text && (want.Kind == got.Kind || t.Kind != types.KindString || !exact) && len(got.Items) == 0 ||
			want.Kind == jsontree.Number && got.Kind == jsontree.Number && want.Decimal() == got.Decimal()
	case want.Kind != got.Kind || len(want.Items) != len(got.Items):
		return false
	}
	for i := range want.Items {
		item, other, inner := &want.Items[i], &got.Items[i], t.Elem
		if want.Kind == jsontree.Object {
			if other = got.Get(item.Key); other == nil {
				other = got.Get(strings.ToUpper(item.Key))
			}
			if j := slices.IndexFunc(t.Fields, func(f types.Field) bool { return other != nil && f.Name == other.Key }); j >= 0 {
				inner = &t.Fields[j].Type
			}
		}
		if !matches(item, other, inner, exact) {
			return false
		}
	}
	return true
}
