package machines

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/testing/race"
)

// bugs are mistakes that tests switch on, to check that the drivers find them. A machine's
// mistake is made by changing what goes into it or what comes out.
type bugs struct {
	noBrokerEpoch, noMemberEpoch, alwaysClean                      bool
	noTruncation, truncateOnce, anyEpoch, lateResponse             bool
	noMinISR, forgetProposed, ackBeforeFlush, followerFlushIgnored bool
	joinAnywhere                                                   bool
	keepELR, keepLast, electAnybody, sameEpoch, oldImage           bool
	noEpochStart, keepEpochs                                       bool
}

// min returns the min.insync.replicas that a leader obeys.
func (b *bugs) min(n int) int {
	if b.noMinISR {
		return 1
	}
	return n
}

// records changes what the controller decides about the partition.
func (b *bugs) records(recs []metadata.Record, before metadata.Partition, alive func(int32) bool) []metadata.Record {
	if !b.keepELR && !b.keepLast && !b.electAnybody && !b.sameEpoch {
		return recs
	}
	recs = slices.Clone(recs)
	for i, rec := range recs {
		r, ok := rec.(*wire.PartitionChangeRecord)
		if !ok {
			continue
		}
		p := before.Merge(r)
		whole := &wire.PartitionRecord{PartitionId: r.PartitionId, TopicId: r.TopicId, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, LeaderRecoveryState: p.RecoveryState,
			Replicas: p.Replicas, Directories: p.Directories, Isr: p.ISR, EligibleLeaderReplicas: p.ELR, LastKnownElr: p.LastKnownELR}
		switch {
		case b.sameEpoch:
			whole.LeaderEpoch = before.LeaderEpoch
		case b.keepELR && len(p.ELR) == 0 && len(p.ISR) > len(before.ISR):
			inSync := func(id int32) bool { return slices.Contains(p.ISR, id) }
			whole.EligibleLeaderReplicas = slices.DeleteFunc(slices.Clone(before.ELR), inSync)
		case b.keepLast && len(p.ISR) == 0:
			whole.Isr, whole.EligibleLeaderReplicas = before.ISR, nil
		case b.electAnybody && p.Leader < 0:
			if i := slices.IndexFunc(p.Replicas, alive); i >= 0 {
				whole.Leader, whole.Isr = p.Replicas[i], []int32{p.Replicas[i]}
				whole.LeaderEpoch = before.LeaderEpoch + 1
			}
		}
		recs[i] = whole
		before = p
	}
	return recs
}

func TestDriversCatchMutants(t *testing.T) {
	if race.Enabled {
		t.Skip("takes minutes under the race detector")
	}
	set := keys(t)
	for name, b := range map[string]bugs{
		"fetch without the broker epoch":                     {noBrokerEpoch: true},
		"a member of the ISR without its broker epoch":       {noMemberEpoch: true},
		"every stop counts as clean":                         {alwaysClean: true},
		"truncation skipped":                                 {noTruncation: true},
		"truncation by one look-up":                          {truncateOnce: true},
		"fetches count in any leader epoch":                  {anyEpoch: true},
		"a response is applied after a new leader":           {lateResponse: true},
		"min.insync.replicas ignored":                        {noMinISR: true},
		"the proposed ISR does not count":                    {forgetProposed: true},
		"the leader's fsync ignored":                         {ackBeforeFlush: true},
		"a follower's fsync ignored":                         {followerFlushIgnored: true},
		"a follower joins the ISR wherever its log ends":     {joinAnywhere: true},
		"the ELR stays when the ISR is large enough":         {keepELR: true},
		"anybody is elected":                                 {electAnybody: true},
		"the last replica stays in the ISR":                  {keepLast: true},
		"the start of an epoch noted after the first append": {noEpochStart: true},
		"truncation leaves the epoch cache":                  {keepEpochs: true},
		"epoch not bumped":                                   {sameEpoch: true},
		"a restarted broker begins with an old image":        {oldImage: true},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(2000) {
				d := newDriver(t, set, seed, b)
				if err := d.run(1000); err != nil {
					t.Logf("caught at seed %d: %v", seed, err)
					return
				}
			}
			t.Fatal("not caught in 2,000,000 steps")
		})
	}
}
