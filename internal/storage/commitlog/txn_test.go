package commitlog

import (
	"math/rand/v2"
	"path"
	"reflect"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
)

// There are no .txnindex files: which transactions were aborted is in memory, in the journal and, as markers, in the log. A restart, a
// kill, a power failure, a lost journal and a truncation must not change what readers of committed records leave out.
func TestAbortedTransactionsAreNeverForgotten(t *testing.T) {
	seeds := uint64(60)
	if testing.Short() {
		seeds = 10
	}
	for seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 1))
		o := DefaultOptions()
		o.SegmentBytes = 2000
		m, d, l := memLog(t, o)
		stop := run(t, d)
		type done struct {
			AbortedTxn
			marker int64
		}
		var model []done          // aborted transactions
		open := map[int64]int64{} // first offsets by producer
		seq := map[int64]int32{}
		options := func(id int64, sequence int32) record.BuilderOptions {
			o := idempotent(id, 0, sequence)
			o.Transactional = true
			return o
		}
		for step := range 120 {
			id := r.Int64N(4)
			first, began := open[id]
			switch n := r.IntN(40); {
			case n < 24:
				e := appendOne(t, l, batch(t, options(id, seq[id]), 5, 1, 20), true)
				if e.Err != nil {
					t.Fatalf("seed %d, step %d: %v", seed, step, e.Err)
				}
				if seq[id]++; !began {
					open[id] = e.BaseOffset
				}
			case n < 36 && began:
				control := options(id, record.NoSequence)
				control.Control = true
				kind := record.ControlType(r.IntN(2))
				w := record.NewBuilder(nil, control)
				w.AppendEndTxn(9, kind, 4)
				b, err := w.Finish()
				if err != nil {
					t.Fatal(err)
				}
				e := appendOne(t, l, append([]byte(nil), b...), false)
				if delete(open, id); kind == record.ControlAbort {
					model = append(model, done{AbortedTxn{id, first}, e.BaseOffset})
				}
			case n == 36: // records that are not replicated go after an election; what is left of a transaction stays open
				to := l.Bounds().End - r.Int64N(4)
				l.SetHighWatermark(max(to, 0))
				if err := l.Truncate(max(to, 0)); err != nil {
					t.Fatal(err)
				}
				model = slices.DeleteFunc(model, func(a done) bool {
					if a.marker < to {
						return false
					}
					if a.First < to {
						open[a.Producer] = a.First
					}
					return true
				})
				clear(open)
				clear(seq)
				for _, p := range producersOf(t, l) {
					if seq[p.ID] = p.LastSequence + 1; p.TxnStart >= 0 {
						open[p.ID] = p.TxnStart
					}
				}
			case n > 36:
				l.SetHighWatermark(l.Bounds().End)
				if err := l.Sync(); err != nil {
					t.Fatal(err)
				}
				switch r.IntN(3) {
				case 0: // a clean stop
					if err := stop(); err != nil {
						t.Fatal(err)
					}
				case 1: // kill -9
					m = m.Move(seed)
					_ = stop()
				case 2: // no power
					m = m.Move(seed)
					m.Crash()
					_ = stop()
				}
				if r.IntN(2) == 0 {
					_ = m.Remove(path.Join("data", journal.FileName))
				}
				d = openTestDir(t, m, "data", DirOptions{})
				var err error
				if l, err = d.Open(ID{Topic: "t"}, o, nil); err != nil {
					t.Fatal(err)
				}
				stop = run(t, d)
			}
			end := l.Bounds().End
			from := r.Int64N(end + 1)
			to := from + r.Int64N(end-from+1)
			var want []AbortedTxn
			for _, a := range model {
				if a.marker >= from && a.First < to {
					want = append(want, a.AbortedTxn)
				}
			}
			if got := abortedOf(t, l, from, to); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, step %d: from %d to %d of %d, %v were aborted, want %v", seed, step, from, to, end, got, want)
			}
		}
		if err := stop(); err != nil {
			t.Fatal(err)
		}
	}
}
