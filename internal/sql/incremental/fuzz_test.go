package incremental

import (
	"errors"
	"testing"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func FuzzCause(f *testing.F) {
	seed := cause{weight: 2, skipped: 1}
	seed.Topic = "orders"
	seed.offset = 70_000
	mutate.Add(f, 50, seed.encode())

	f.Fuzz(func(t *testing.T, value []byte) {
		defer acceptLostState()

		if c := decodeCause(value); c.weight != 0 && decodeCause(c.encode()) != c {
			t.Errorf("%+v changes when it is stored again", c)
		}
	})
}

func FuzzPartitionSize(f *testing.F) {
	mutate.Add(f, 50, partitionSize{rows: 70_000, mayFail: 1}.encode())

	f.Fuzz(func(t *testing.T, value []byte) {
		defer acceptLostState()

		if s := decodeSize(value); s.rows != 0 && decodeSize(s.encode()) != s {
			t.Errorf("%+v changes when it is stored again", s)
		}
	})
}

// acceptLostState recovers from the abort that stops a view with a damaged state, and from no other panic.
func acceptLostState() {
	p := recover()
	if abort, ok := p.(*meter.Abort); p != nil && (!ok || !errors.As(abort.Err, new(*materialize.LostError))) {
		panic(p)
	}
}
