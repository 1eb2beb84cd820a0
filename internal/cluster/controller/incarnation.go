package controller

import (
	"math"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
)

// beginIncarnation returns the records with which a failover begins an incarnation, or none if it has done so.
//
// Sinks have to know where each partition ended then. As after a restore, one leader epoch tells them: all partitions continue
// in it. It is far above the others, so that a topic that is created later does not reach it by elections.
func beginIncarnation(img *metadata.Image, env *Env, id string) (recs []metadata.Record, err error) {
	next := *img.Backup()
	step := points.UUID(metadata.StepID(id))
	if next.Failover != nil && slices.Contains(next.Failover.Steps, step) {
		return nil, nil
	}
	if next.Restoring() {
		return nil, code.Errorf(code.PolicyViolation,
			"The cluster is being restored; wait for that, which klamm cluster health shows.")
	}

	highest := highestLeaderEpoch(img)
	if highest > math.MaxInt32-3*epochJump {
		return nil, code.Errorf(code.InvalidRequest, "The cluster's leader epochs are used up.")
	}

	f := &points.Failover{Incarnation: points.UUID(env.newID()), At: env.Now.UnixMilli(), LeaderEpoch: highest + epochJump}
	if last := next.Failover; last != nil {
		f.Steps = last.Steps[max(0, len(last.Steps)-metadata.MaxTruncations+1):]
	}
	f.Steps = append(slices.Clone(f.Steps), step)
	if last := next.Incarnation(); last != nil { // sinks derive versions from the time, whatever the clock does
		f.At = max(f.At, int64(last.Point)+1)
	}

	// What a restore has paused must stay so, and nothing else may be paused. Clients tell the topics of its point by their high
	// epochs, so these continue higher than the others.
	restoredFrom := int32(math.MaxInt32)
	if next.Restored != nil {
		restoredFrom = next.Restored.LeaderEpoch
		if last := next.LatestFailover(); last != nil {
			restoredFrom = last.RestoredFrom
		}
		f.After, f.RestoredFrom = next.Restored.Incarnation, f.LeaderEpoch+epochJump
	}

	for t := range img.Topics() {
		if isGrowing(t.Name) { // no client keeps their offsets, and coordinators would have to load them again
			continue
		}

		for i, p := range t.Partitions {
			epoch := f.LeaderEpoch
			if p.LeaderEpoch >= restoredFrom {
				epoch = f.RestoredFrom
			}
			recs = append(recs, t.WithLeaderEpoch(int32(i), epoch))
		}
	}

	next.Failover = f
	return append(recs, img.ChangeBackup(&next)...), nil
}

// highestLeaderEpoch returns the highest leader epoch that a partition or an incarnation has had.
func highestLeaderEpoch(img *metadata.Image) (highest int32) {
	if last := img.Backup().Incarnation(); last != nil {
		highest = max(last.LeaderEpoch, last.Failover.RestoredFrom)
	}

	note := func(t *metadata.Topic) {
		for _, p := range t.Partitions {
			highest = max(highest, p.LeaderEpoch)
		}
	}
	for t := range img.Topics() {
		note(t)
	}
	for d := range img.DeletedTopics() {
		note(d.Topic)
	}
	return highest
}
