package txn

import (
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
)

// reloadWithout loads the log without the records from one index up to another.
func (s *shard) reloadWithout(from, to int) {
	s.m, s.sends = New(options), nil
	for i, r := range s.log {
		if i == from {
			s.m.SkipLost(int64(to - from))
		}
		if from <= i && i < to {
			continue
		}
		if err := s.m.Apply(r); err != nil {
			s.t.Fatal(err)
		}
	}

	s.epoch++
	out, err := s.m.Loaded(s.env(0))
	if err != nil {
		s.t.Fatal(err)
	}
	s.take(out)
}

func TestLostRecordsFenceTheProducersThatTheyMayConcern(t *testing.T) {
	s := newShard(t, 1)
	open := s.begin("open", Classic)
	fenced := s.init("fenced", noID, noEpoch)

	from := len(s.log)
	s.init("fenced", noID, noEpoch)
	to := len(s.log)
	later := s.begin("later", Classic)

	s.reloadWithout(from, to)
	s.settle()

	for _, p := range []Producer{open, {"fenced", fenced.ProducerId, fenced.ProducerEpoch}} {
		if err := s.add(p, Classic, Partition{"t", 0}); err != code.ProducerFenced {
			t.Errorf("%+v gets %v", p, err)
		}
	}
	equal(t, s.state("open"), CompleteAbort)
	equal(t, code.Error(s.end(later, Classic, true).ErrorCode), code.None)

	// The next load meets the same damage, and must not fence the producers that have started since.
	again := s.begin("fenced", Classic)
	s.reloadWithout(from, to)
	equal(t, code.Error(s.end(again, Classic, true).ErrorCode), code.None)
}
