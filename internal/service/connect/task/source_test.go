package task

import (
	"testing"

	"github.com/klamm/klamm/connect"
)

func TestASourcePositionUsesTheNearestOffsetOfItsPartition(t *testing.T) {
	a, b := map[string]any{"file": "a"}, map[string]any{"file": "b"}
	records := []connect.Record{
		{SourcePartition: b}, {SourcePartition: a}, {SourcePartition: a, SourceOffset: map[string]any{"position": 7}},
	}
	for i, want := range []string{
		`source partition {"file":"b"}`,
		`source partition {"file":"a"}, number 2 in the batch up to offset {"position":7}`,
		`source partition {"file":"a"}, offset {"position":7}`,
	} {
		if got, _ := sourcePosition(records, i); got != want {
			t.Errorf("record %d: got %s, want %s", i, got, want)
		}
	}
}
