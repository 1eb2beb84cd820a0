// Package unavailable keeps sinks from storing what change data capture sends in place of a large value that an update has not
// changed. A sink that can keep the stored value finds such gaps with a [Detector]. Any other sink screens its records with one.
package unavailable

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
)

// Placeholder is Debezium's default text for an unavailable value.
const Placeholder = "__debezium_unavailable_value"

const (
	keyPlaceholder = "unavailable.value.placeholder"
	keyBehavior    = "klamm.unavailable.values"
)

// The headers with which Klamm's sources show the gaps that a sink could not find by itself.
const (
	headerPlaceholder = "__klamm.unavailable.placeholder"
	headerField       = "__klamm.unavailable.field"
)

// Keys returns the keys that [NewDetector] reads.
func Keys() []connect.Key {
	return []connect.Key{
		{
			Name: keyPlaceholder, Default: Placeholder, Importance: connect.Low,
			Doc: "The text that Debezium sends in place of a large value that has not changed.",
		},
		{
			Name: keyBehavior, Default: "refuse", Values: []string{"refuse", "write"}, Importance: connect.Low,
			Doc: "With write, the placeholder of a large value that has not changed is stored like any other value.",
		},
	}
}

// Mark adds headers to a change event that has gaps, unless they all have the default placeholder. nulls names the fields whose
// types have no room for a placeholder.
func Mark(r *connect.Record, placeholder string, nulls []string) {
	text := &connect.Schema{Type: connect.TypeString}
	r.Headers = slices.Clip(r.Headers)

	if placeholder != Placeholder {
		// Without quotes, a header converter would take some texts for numbers or dates.
		r.Headers = append(r.Headers, connect.Header{Key: headerPlaceholder, Schema: text, Value: strconv.Quote(placeholder)})
	}
	for _, name := range nulls {
		r.Headers = append(r.Headers, connect.Header{Key: headerField, Schema: text, Value: name})
	}
}

// IsCaptureHeader reports whether change data capture adds a header by itself.
func IsCaptureHeader(key string) bool {
	return strings.HasPrefix(key, "__debezium.") || MarksGaps(key)
}

// MarksGaps reports whether a header is one that [Mark] adds.
func MarksGaps(key string) bool { return key == headerPlaceholder || key == headerField }

// Detector finds unavailable values in the records of one sink task.
type Detector struct {
	off bool
	// usual has the default placeholder and the configured one.
	usual []*placeholder
}

// DefaultDetector returns a detector for the default placeholder, and for what [Mark] says.
func DefaultDetector() *Detector {
	return &Detector{usual: []*placeholder{newPlaceholder(Placeholder)}}
}

// NewDetector reads the keys in [Keys].
func NewDetector(c connect.Config) *Detector {
	d := DefaultDetector()
	d.off = c.String(keyBehavior) == "write"
	if text := c.String(keyPlaceholder); text != "" && text != Placeholder {
		d.usual = append(d.usual, newPlaceholder(text))
	}
	return d
}

// GapsOf returns what marks an unavailable value in a record.
func (d *Detector) GapsOf(r *connect.Record) Gaps {
	if d.off {
		return Gaps{}
	}

	g := Gaps{placeholders: d.usual}
	for _, h := range r.Headers {
		switch {
		case h.Key == headerField:
			g.fields = append(g.fields, headerText(h))
		case h.Key == headerPlaceholder:
			text, err := strconv.Unquote(headerText(h))
			if err != nil {
				text = headerText(h) // the converter has read it as JSON
			}
			g.placeholders = append(slices.Clip(g.placeholders), newPlaceholder(text))
			g.captured = true
		case IsCaptureHeader(h.Key):
			g.captured = true
		}
	}
	return g
}

// Check returns the reason to reject a record that has an unavailable value, for a sink that writes each record as a whole.
func (d *Detector) Check(r *connect.Record) error {
	if field, found := d.GapsOf(r).Find(r.Value); found {
		return Error(field, "this sink has no stored value to keep")
	}
	return nil
}

// Screen rejects the records that have an unavailable value, and returns the others. It does not change records.
func (d *Detector) Screen(records []connect.Record, reject func(connect.Record, error) error) ([]connect.Record, error) {
	var kept []connect.Record // nil until a record is rejected
	for i := range records {
		reason := d.Check(&records[i])
		if reason == nil {
			if kept != nil {
				kept = append(kept, records[i])
			}
			continue
		}

		if err := reject(records[i], reason); err != nil {
			return nil, err
		}
		if kept == nil {
			kept = append(make([]connect.Record, 0, len(records)), records[:i]...)
		}
	}

	if kept == nil {
		return records, nil
	}
	return kept, nil
}

// Error returns the reason to reject a record whose field is unavailable. The field is empty if its name is unknown.
func Error(field, obstacle string) error {
	what := "value of a field"
	if field != "" {
		what = fmt.Sprintf("field %q", field)
	}
	return fmt.Errorf("change data capture left out the unchanged %s, and %s; give the source's table REPLICA IDENTITY FULL, "+
		"or store the placeholder with %s=write", what, obstacle, keyBehavior)
}

func headerText(h connect.Header) string {
	if data, ok := h.Value.([]byte); ok {
		return string(data)
	}
	return fmt.Sprint(h.Value)
}
