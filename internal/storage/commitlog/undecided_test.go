package commitlog

import (
	"testing"

	"github.com/klamm/klamm/internal/protocol/record"
)

func TestATransactionThatWasOpenAtDamageIsUndecided(t *testing.T) {
	for _, lost := range []record.ControlType{record.ControlAbort, record.ControlCommit} {
		m, d, l := memLog(t, DefaultOptions())
		appendOne(t, l, batch(t, plain(), 1, 2, 10), true)                // 0, 1
		appendOne(t, l, batch(t, inTransaction(7, 0, 0), 1, 2, 10), true) // 2, 3
		position := l.Size()
		appendOne(t, l, markerOf(t, 7, 0, lost), false)                   // 4
		appendOne(t, l, batch(t, inTransaction(7, 0, 2), 1, 2, 10), true) // 5, 6
		appendOne(t, l, markerOf(t, 7, 0, 1-lost), false)                 // 7
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		_ = d.Close()
		change(t, m, firstSegment, position+70, flip(0))

		for _, start := range []string{"after the crash", "after a clean stop"} {
			d := openTestDir(t, m, "data", DirOptions{BallastBytes: -1})
			l, err := d.Open(ID{Topic: "t"}, DefaultOptions(), nil)
			if err != nil {
				t.Fatal(err)
			}

			if u := l.Txns().Undecided(0, 8); u == nil || u.From != 2 || u.To != 5 || len(l.Damage()) != 1 {
				t.Fatalf("%s: undecided: %v; damage: %v", start, u, l.Damage())
			}
			if l.Txns().Undecided(3, 4) == nil || l.Txns().Undecided(0, 2) != nil || l.Txns().Undecided(5, 8) != nil {
				t.Fatalf("%s: other records than those from 2 to 3 are undecided", start)
			}

			if start == "after a clean stop" { // as a follower does that copies the marker again
				if err := l.Truncate(4); err != nil || l.Txns().Undecided(0, 4) != nil {
					t.Fatalf("after a truncation: %v, %v", err, l.Txns().Undecided(0, 4))
				}
			}
			if err := run(t, d)(); err != nil {
				t.Fatal(err)
			}
		}
	}
}
