package cutsource

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func FuzzARefusedRecordChangesNoOffset(f *testing.F) {
	key := (&kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: "t"}).AppendTo(nil)
	value := (&kmsg.OffsetCommitValue{Version: 4, Offset: 5, Metadata: "m"}).AppendTo(nil)
	mutate.Add(f, 300, key, value)

	header := make(record.Batch, record.HeaderSize)
	f.Fuzz(func(t *testing.T, otherKey, otherValue []byte) {
		var s offsetsState
		if err := s.apply(header, record.Record{Key: key, Value: value}); err != nil || len(s.committed) != 1 {
			t.Fatal(s.committed, err)
		}

		before := maps.Clone(s.committed)
		err := s.apply(header, record.Record{Offset: 1, Key: otherKey, Value: otherValue})
		if err != nil && !maps.Equal(s.committed, before) {
			t.Fatalf("the offsets are %v after: %v", s.committed, err)
		}
	})
}
