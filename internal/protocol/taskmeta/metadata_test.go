package taskmeta

import (
	"fmt"
	"reflect"
	"testing"
)

func TestProgressSurvivesEncoding(t *testing.T) {
	for _, want := range []Progress{
		{Time: NoTime, Seen: NoTime},
		{Time: 5, Seen: 5},
		{Time: NoTime, Seen: 9, InnerDelay: 2, OutputDelay: 3, Pending: true, Active: true},
	} {
		var m Metadata
		m.SetProgress(want)

		if parsed, ok := Parse(m.Encode()); !ok || parsed.Progress() != want {
			t.Errorf("got %+v, want %+v", parsed.Progress(), want)
		}
	}
}

func TestOptionalEntriesStayWithinTheBrokersLimit(t *testing.T) {
	var m Metadata
	for i := range 1000 {
		m.AddIfRoom(fmt.Sprint("entry", i), 1)
	}

	if size := len(m.Encode()); size > 4096 || size < 4000 {
		t.Errorf("the metadata has %d bytes", size)
	}
}

func TestManyClocksStayWithinTheBrokersLimit(t *testing.T) {
	const clocks = 170

	var m Metadata
	name := func(i int) string { return fmt.Sprint(ClockPrefix, "a-store-with-a-long-name-", i) }
	for i := range clocks {
		m.Add(name(i), int64(i))
	}

	text := m.Encode()
	if len(text) > 4096 {
		t.Errorf("the metadata has %d bytes", len(text))
	}

	parsed, _ := Parse(text)
	for i := range clocks {
		if value, ok := parsed.Get(name(i)); !ok || value != int64(i) {
			t.Errorf("clock %d is at %d", i, value)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("")
	f.Add("AQAAAAAAAAAF")
	f.Add((&Metadata{Time: 7, Entries: []Entry{{"a", 1}, {seenEntry, 9}}}).Encode())
	f.Fuzz(func(t *testing.T, text string) {
		m, _ := Parse(text)
		if m.size() > maxBytes {
			return // its names change
		}
		if again, ok := Parse(m.Encode()); !ok || !reflect.DeepEqual(m, again) {
			t.Errorf("%+v became %+v", m, again)
		}
	})
}
