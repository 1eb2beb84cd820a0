package engine

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// deletions records the offsets that are asked for, and refuses the first request.
type deletions []int64

func (d *deletions) DeleteRecords(_ context.Context, offsets kadm.Offsets) (kadm.DeleteRecordsResponses, error) {
	*d = append(*d, offsets["t"][0].At)
	if len(*d) == 1 {
		return kadm.DeleteRecordsResponses{"t": {0: {Err: kerr.NotLeaderForPartition}}}, nil
	}
	return nil, nil
}

func TestATrimIsRepeatedOnlyUntilItSucceeds(t *testing.T) {
	var asked deletions
	var repartitions trimmer
	for _, offset := range []int64{5, 5, 5, 9, 9} {
		repartitions.trim(t.Context(), &asked, kadm.Offsets{"t": {0: {At: offset}}})
	}

	if want := (deletions{5, 5, 9}); !slices.Equal(asked, want) {
		t.Errorf("got %v, want %v", asked, want)
	}
}
