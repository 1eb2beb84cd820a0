package txn

import (
	"testing"
	"time"

	"github.com/klamm/klamm/internal/testing/skew"
)

// jumps are changes of a clock that are longer than a transaction's timeout, and than the expiration of its id.
var jumps = []time.Duration{time.Hour, -time.Hour, 30 * 24 * time.Hour, -30 * 24 * time.Hour}

// expectTimeoutIn checks that an open transaction times out after exactly this long.
func (s *shard) expectTimeoutIn(t *testing.T, id string, left time.Duration) {
	t.Helper()
	s.expire(left - time.Millisecond)
	equal(t, s.state(id), Ongoing)

	s.expire(time.Millisecond)
	equal(t, s.state(id), PrepareAbort)
}

func TestAJumpOfTheClockDoesNotMoveATimeout(t *testing.T) {
	for _, jump := range jumps {
		t.Run(jump.String(), func(t *testing.T) {
			s := newShard(t, 2)
			s.now = skew.Shift(s.now, 0)
			a := s.init("a", noID, noEpoch)
			p := Producer{TransactionalID: "a", ID: a.ProducerId, Epoch: a.ProducerEpoch}
			s.add(p, Classic, Partition{"t", 0})

			s.now = skew.Shift(s.now, jump)
			s.expire(20 * time.Second)
			s.add(p, Classic, Partition{"t", 1}) // the timeout still counts from the first partition
			s.expectTimeoutIn(t, "a", 40*time.Second)
		})
	}
}

func TestAJumpOfTheClockDoesNotMoveTheExpiryOfAnID(t *testing.T) {
	for _, jump := range jumps {
		t.Run(jump.String(), func(t *testing.T) {
			s := newShard(t, 1)
			s.now = skew.Shift(s.now, 0)
			s.init("a", noID, noEpoch)

			s.now = skew.Shift(s.now, jump)
			s.expire(options.Expiration - time.Millisecond)
			equal(t, len(s.m.txns), 1)

			s.expire(time.Millisecond)
			equal(t, len(s.m.txns), 0)
		})
	}
}

func TestANewCoordinatorWaitsOneTimeoutAtMost(t *testing.T) {
	for ahead, left := range map[time.Duration]time.Duration{
		-72 * time.Hour:  time.Minute,
		0:                time.Minute,
		10 * time.Second: 50 * time.Second,
	} {
		t.Run(ahead.String(), func(t *testing.T) {
			s := newShard(t, 1)
			a := s.init("a", noID, noEpoch)
			s.add(Producer{TransactionalID: "a", ID: a.ProducerId, Epoch: a.ProducerEpoch}, Classic, Partition{"t", 0})

			s.now = skew.Shift(s.now, ahead)
			s.reload()
			s.now = skew.Shift(s.now, time.Hour)
			s.expectTimeoutIn(t, "a", left)
		})
	}
}
