package commitlog

import (
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
)

// purge writes and cleans until something more was purged, and reports whether that happened.
func (c *compactor) purge(t *testing.T) bool {
	before := c.l.Compactor().Purged()
	for range 10 {
		for range 20 {
			c.write(t)
		}
		for pid := range c.open {
			c.end(t, pid, record.ControlCommit)
		}
		c.clean(t, 1000)
		if c.now = c.now.Add(time.Minute); c.l.Compactor().Purged() > before {
			return true
		}
	}
	return false
}

func TestPinKeepsTombstonesUntilItExpires(t *testing.T) {
	c := newCompactor(t, 1)
	follower := Copy{ID: 2}
	c.l.Compactor().PinEmpty(follower, 0, time.Hour)
	if c.purge(t) {
		t.Fatal("something was purged that a copy has yet to read")
	}
	if !c.l.Compactor().Pin(follower, 1, 0) || !c.purge(t) {
		t.Fatal("a pin that has expired still holds")
	}
	for range 2 {
		if c.l.Compactor().Pin(follower, 1, time.Hour) {
			t.Fatal("a copy that missed a purge may continue")
		}
	}
	c.l.Compactor().PinEmpty(follower, 0, time.Hour)
	if !c.l.Compactor().Pin(follower, 1, time.Hour) {
		t.Fatal("a copy that started over may not continue")
	}
	if c.l.Compactor().Pin(Copy{ID: 2, BrokerEpoch: 1}, 1, time.Hour) {
		t.Fatal("another copy has taken over the pin")
	}
}

func TestPurgesAreKnownAfterEveryKindOfRestart(t *testing.T) {
	for _, how := range []string{"checkpoint", "no checkpoint", "no journal"} {
		c := newCompactor(t, 1)
		c.purge(t)
		want := c.l.Compactor().Purged()
		if how == "checkpoint" {
			if err := c.d.checkpoints.write([]*Log{c.l}); err != nil {
				t.Fatal(err)
			}
		}
		c.d.Close()
		if how == "no journal" {
			_ = c.m.Remove("data/" + journal.FileName)
		}
		c.m.Crash()
		c.start(t)
		if got := c.l.Compactor().Purged(); want == 0 || got < want || how == "checkpoint" && got != want {
			t.Errorf("%s: purged up to %d, want %d", how, got, want)
		}
	}
}
