package unavailable

import (
	"fmt"
	"testing"

	"github.com/klamm/klamm/connect"
)

func detector(t *testing.T, properties map[string]string) *Detector {
	t.Helper()
	config, err := connect.Definition{Keys: Keys()}.Parse(properties)
	if err != nil {
		t.Fatal(err)
	}
	return NewDetector(config)
}

func TestEachFormOfAPlaceholderIsFound(t *testing.T) {
	var numbers, floats []any
	for _, b := range []byte(Placeholder) {
		numbers = append(numbers, int64(b))
		floats = append(floats, float64(b))
	}
	row := &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{{Name: "body"}}}

	d := detector(t, map[string]string{keyPlaceholder: "hex:00ff"})
	for _, value := range []any{
		Placeholder, []byte(Placeholder), []any{Placeholder}, []any{[]byte(Placeholder)}, numbers, floats,
		"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==", fmt.Sprintf("%x", Placeholder), map[string]any{Placeholder: Placeholder},
		[]any{"b68a35a7-17ad-35b3-af2a-ae46edb4545a"}, []byte{0, 255}, "hex:00ff",
	} {
		event := map[string]any{"after": &connect.Struct{Schema: row, Values: []any{value}}}
		if field, found := d.GapsOf(&connect.Record{}).Find(event); !found || field != "body" {
			t.Errorf("%v is found in %q: %t", value, field, found)
		}
	}
}

func TestOnlyAWholeValueCounts(t *testing.T) {
	d := detector(t, nil)
	captured := []connect.Header{{Key: "__debezium.context.taskId"}}
	for _, c := range []struct {
		record connect.Record
		want   bool
	}{
		{connect.Record{Value: `{"body":"` + Placeholder + `"}`}, true},
		{connect.Record{Value: []byte("\x00\x38" + Placeholder + "\x02"), Headers: captured}, true},
		{connect.Record{Value: "a log line about " + Placeholder}, false},
		{connect.Record{Value: map[string]any{"note": "see " + Placeholder, "empty": []any{}}, Headers: captured}, false},
		{connect.Record{}, false},
	} {
		if err := d.Check(&c.record); (err != nil) != c.want {
			t.Errorf("%v: got %v", c.record.Value, err)
		}
	}
}

func TestASourceMarksWhatASinkCannotKnow(t *testing.T) {
	var r connect.Record
	Mark(&r, Placeholder, nil)
	if len(r.Headers) > 0 {
		t.Errorf("the default placeholder gets the headers %v", r.Headers)
	}

	Mark(&r, "007", []string{"big list"})
	gaps := detector(t, nil).GapsOf(&r)
	got := fmt.Sprint(gaps.Has("a", "007"), gaps.Has("big_list", nil), gaps.Has("after.big list", nil), gaps.Has("a", nil))
	if got != "true true true false" {
		t.Error(got)
	}
	if err := detector(t, map[string]string{keyBehavior: "write"}).Check(&r); err != nil {
		t.Error(err)
	}
}

func TestScreenKeepsTheOtherRecordsInOrder(t *testing.T) {
	records := []connect.Record{{Value: Placeholder}, {Value: "a"}, {Value: Placeholder}, {Value: "b"}}
	rejected := 0
	kept, err := detector(t, nil).Screen(records, func(connect.Record, error) error { rejected++; return nil })
	if err != nil || rejected != 2 || len(kept) != 2 || kept[0].Value != "a" || kept[1].Value != "b" || records[0].Value != Placeholder {
		t.Errorf("kept %v of %v, and rejected %d: %v", kept, records, rejected, err)
	}
}
