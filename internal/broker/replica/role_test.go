package replica

import (
	"testing"

	"github.com/klamm/klamm/internal/broker/isr"
	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// follower returns a partition that follows broker 2 in leader epoch 1.
func follower(t *testing.T) (*broker, *Partition) {
	b := startBroker(t)
	b.topic("t", 1, 1, []int32{self, 2})
	b.lead(1, 2, nil)
	return b, b.get("t", 0)
}

func TestAnElectionDuringATruncationWaitsForIt(t *testing.T) {
	b, p := follower(t)

	must(t, p.shorten(p.from(1), func(*commitlog.Log) error {
		b.lead(1, self, nil)
		equal(t, p.phase(), lifecycle.Truncating)
		equal(t, p.leads(), false)
		return nil
	}))

	equal(t, p.phase(), lifecycle.Leading)
	equal(t, mustAppend(t, p, "a"), 0)
}

func TestAReplicaThatClosesDuringATruncationNeverLeads(t *testing.T) {
	b, p := follower(t)

	must(t, p.shorten(p.from(1), func(*commitlog.Log) error {
		b.lead(1, self, nil)
		p.close()
		return nil
	}))

	equal(t, p.phase(), lifecycle.Closed)
	equal(t, p.leads(), false)
}

func TestAnOlderDecisionChangesNoRole(t *testing.T) {
	_, p := follower(t)

	must(t, p.decide(isr.Partition{Replicas: sole, ISR: sole, Leader: self}, now))
	equal(t, p.phase(), lifecycle.Following)
	equal(t, p.leads(), false)
}

func TestTheHighWatermarkStandsStillUntilThawOrANewLeader(t *testing.T) {
	b := startBroker(t)
	b.topic("t", 1, 1, sole)
	p := b.get("t", 0)

	freeze := func() {
		cut, err := p.Freeze()
		must(t, err)
		cut.Close()
	}

	freeze()
	b.lead(1, self, nil)
	mustAppend(t, p, "a")
	equal(t, p.HighWatermark(), 0)
	p.Thaw()
	equal(t, p.HighWatermark(), 1)

	freeze()
	b.lead(1, -1, nil)
	b.lead(1, self, nil)
	mustAppend(t, p, "b")
	equal(t, p.HighWatermark(), 2)
}

func TestAFillEndsWithTheRestoreOrTheNextAttempt(t *testing.T) {
	b, p := follower(t)
	_, err := p.BeginFill(0)
	equal(t, err, ErrNotFilling)

	p.mu.Lock()
	p.life.Apply(lifecycle.Restore)
	p.mu.Unlock()

	first, err := p.BeginFill(0)
	must(t, err)
	must(t, first.Append(batch(record.BuilderOptions{}, "a")))

	second, err := p.BeginFill(0)
	must(t, err)
	equal(t, first.Append(batch(record.BuilderOptions{}, "a")), ErrNotFilling)
	must(t, second.Append(batch(record.BuilderOptions{}, "b", "c")))
	must(t, second.End(1))
	equal(t, p.HighWatermark(), 2)

	b.lead(1, self, nil) // this image has no restore
	equal(t, second.End(1), ErrNotFilling)
	same(t, values(t, p, ReadQuery{Offset: 1}), []string{"c"})
}
