package commitlog

import (
	"errors"
	"testing"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

func TestHowFarACleaningHasLookedIsKnownWithoutTheJournal(t *testing.T) {
	c := newCompactor(t, 1)
	c.purge(t)
	want, err := c.l.dir().reaches()
	if err != nil || len(want) != 1 {
		t.Fatalf("the log has the reaches %v (%v), want one", want, err)
	}

	c.d.Close()
	_ = c.m.Remove("data/" + journal.FileName)
	c.m.Crash()
	c.start(t)

	if p, err := c.l.Prefix(0); err != nil || p.Compacted < want[0] {
		t.Errorf("got %+v and %v, want it compacted up to %d", p, err, want[0])
	}
}

func TestACleaningIsDroppedIfTheLogBecomesAStandby(t *testing.T) {
	c := newCompactor(t, 1)
	for range 100 {
		c.write(t)
	}
	for pid := range c.open {
		c.end(t, pid, record.ControlCommit)
	}
	c.l.SetHighWatermark(c.l.Bounds().End)
	what := c.l.compactor.cleanable(c.now.UnixMilli())

	o := c.l.Options()
	o.Mirror, o.Standby = "west", true
	c.l.SetOptions(o)

	_, err := c.l.clean(t.Context(), what, cleanerMemory{keys: 1 << 20, load: 0.9, step: 1 << 16}, noPace)
	if p, _ := c.l.Prefix(0); !errors.Is(err, errDropped) || p.Compacted != 0 {
		t.Errorf("the cleaning has ended with %v, and left %+v", err, p)
	}
}

func TestTheFloorsLimitFollowsItThroughVeryManyTransactions(t *testing.T) {
	const lag = 20 * maxSpanning

	var f floor
	for start := int64(0); start < 10*lag; start += 2 {
		f.note([]producer.Ended{{Start: start, Marker: start + 1}}, start+2)
		f.raise(max(0, start-lag+1)) // between a record and its marker

		if limit := f.limit(true); limit > max(0, start-lag) || limit < start-3*lag || len(f.spanning) > maxSpanning {
			t.Fatalf("at offset %d, the limit is %d, with %d transactions", start, limit, len(f.spanning))
		}
	}
}
