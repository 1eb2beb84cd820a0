package summaryfile

import (
	"reflect"
	"testing"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/leaderepoch"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func FuzzSummary(f *testing.F) {
	state := AppendSnapshot(nil, Snapshot{Producers: []producer.Producer{{ID: 4, N: 1}}, Idle: []producer.IdleRef{{ID: 3, Size: 90}}, Ended: []producer.Ended{{Start: 1, Marker: 2}}})
	file := appendSummary(nil, Head{End: 9, Epochs: leaderepoch.History{{Epoch: 1, Start: 2}}}, []producer.Aborted{{Producer: 4, Start: 1, Marker: 2, Stable: 3}}, state)
	head, _ := framing.Next(file)
	mutate.Add(f, 100, head[1:])
	mutate.Add(f, 100, state)
	mutate.Add(f, 100, producer.AppendList(nil, []producer.Producer{{ID: 4, N: 2}}))

	f.Fuzz(func(t *testing.T, b []byte) {
		framed := framing.Append(nil, version, func(c []byte) []byte { return append(c, b...) })
		if s := parseHead(framed); s != nil && (s.snapshot.pos < s.aborted.pos || !s.Epochs.Sorted() || s.Size < 0) {
			t.Fatalf("%+v", s)
		}
		if list, n := producer.ParseIdleBlock(framed); n > 0 && (n != len(framed) || len(list) > len(b)) {
			t.Fatalf("%d producers in %d of %d bytes", len(list), n, len(framed))
		}
		if s := ParseSnapshot(b); s != nil && !reflect.DeepEqual(ParseSnapshot(AppendSnapshot(nil, *s)), s) {
			t.Fatalf("%+v is not what it encodes to", s)
		}
	})
}
