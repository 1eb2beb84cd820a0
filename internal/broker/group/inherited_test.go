package group

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/broker/machine"
)

func TestInheritedMembersOfAllTypesAreRemoved(t *testing.T) {
	for seed := range uint64(4) {
		w := newWorld(t, seed)
		w.run()
		w.checkEviction()
	}

	shared := newShares(t, 1)
	shared.topic("jobs", 1)
	for _, member := range []string{"a", "b"} {
		shared.beat(member, joinEpoch, "jobs")
		shared.settle()
	}
	shared.checkEviction()

	application := newShard(t, streamsTestOptions(nil), 1)
	application.topic("lines", 1)
	for _, member := range []string{"a", "b"} {
		if _, err := application.streams(&instance{id: member, process: member}); err != nil {
			t.Fatal(err)
		}
	}
	application.checkEviction()
}

// checkEviction loads the log as inherited, and again after each prefix of what that load has written.
func (s *shard) checkEviction() {
	if s.members() == 0 {
		s.t.Fatal("the log has no members to remove")
	}
	offsets := s.m.offsets.count

	for i := range s.log {
		s.log[i].Inherited = true
	}
	inherited := len(s.log)
	s.load(s.log)

	all := slices.Clone(s.log)
	for end := inherited; end <= len(all); end++ {
		s.load(slices.Clone(all[:end]))
		if s.members() > 0 || s.m.offsets.count != offsets {
			s.t.Errorf("after %d new records, there are %d members and %d of %d offsets",
				end-inherited, s.members(), s.m.offsets.count, offsets)
		}
	}
	if len(s.log) != len(all) {
		s.t.Errorf("a later load has written %d records", len(s.log)-len(all))
	}
}

func (s *shard) load(log []machine.Record) {
	s.log = log
	s.m = replay(s.t, s.o, log)
	s.loaded()
}

func (s *shard) members() (n int) {
	for _, g := range s.m.groups {
		n += g.size()
	}

	return n
}
