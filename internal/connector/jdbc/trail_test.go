package jdbc

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/connector/database"
)

func TestATrailCoversEveryRecordAndIsFinestAtItsEnd(t *testing.T) {
	const end = 100_000
	var long trail
	for offset := range int64(end) {
		long = long.add(span{offset, database.Mark{LSN: uint64(offset)}})
	}

	stored := parseTrail(long.note(), end)
	if !slices.Equal(stored, long) || len(stored) != maxSpans || stored[0].From != 0 {
		t.Fatalf("stored %v of %v", stored, long)
	}

	for i, s := range stored[:maxSpans-1] {
		next := stored[i+1].From
		if int64(s.LSN) != next-1 || end-s.From > 20*(end-next+1) {
			t.Errorf("the span from %d to %d has the mark of offset %d", s.From, next, s.LSN)
		}
	}
}
