package controller

import (
	"slices"
	"strconv"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// alterPartitionReassignments decides on an AlterPartitionReassignments request (KIP-455). The response is a
// *wire.AlterPartitionReassignmentsResponse. While a partition moves, its replicas are the new ones, in their final
// order, and then the old ones that will leave. The leader ends the move by bringing the new ones into the ISR.
func alterPartitionReassignments(req *wire.AlterPartitionReassignmentsRequest) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		var recs []metadata.Record
		resp := &wire.AlterPartitionReassignmentsResponse{AllowReplicationFactorChange: req.AllowReplicationFactorChange,
			Responses: []wire.AlterPartitionReassignmentsResponseReassignableTopicResponse{}}
		type partition struct {
			topic string
			n     int32
		}
		seen, room := map[partition]bool{}, newCapacity(img)
		for _, rt := range req.Topics {
			t := img.Topic(rt.Name)
			result := wire.AlterPartitionReassignmentsResponseReassignableTopicResponse{Name: rt.Name, Partitions: []wire.AlterPartitionReassignmentsResponseReassignablePartitionResponse{}}
			for _, rp := range rt.Partitions {
				var r *wire.PartitionChangeRecord
				var err error
				key := partition{rt.Name, rp.PartitionIndex}
				switch {
				case t == nil:
					err = code.Errorf(code.UnknownTopicOrPartition, "Topic '%s' does not exist.", rt.Name)
				case rp.PartitionIndex < 0 || int(rp.PartitionIndex) >= len(t.Partitions):
					err = code.Errorf(code.UnknownTopicOrPartition, "Topic '%s' has no partition %d.", rt.Name, rp.PartitionIndex)
				case seen[key]:
					err = code.Errorf(code.InvalidRequest, "Partition %s-%d comes more than once; name each partition once.", rt.Name, rp.PartitionIndex)
				case rp.Replicas == nil:
					r, err = cancelReassignment(img, env, t, rp.PartitionIndex)
				default:
					r, err = reassign(img, env, room, t, rp.PartitionIndex, rp.Replicas, req.AllowReplicationFactorChange)
				}
				seen[key] = true
				if r != nil {
					r.Tags = placedByClient(env, r.Tags)
					r.Tags = wantedAfterMove(img, &t.Partitions[rp.PartitionIndex], &rp, r.Tags)
					recs = append(recs, r)
				}
				result.Partitions = append(result.Partitions, wire.AlterPartitionReassignmentsResponseReassignablePartitionResponse{
					PartitionIndex: rp.PartitionIndex, ErrorCode: int16(code.Of(err)), ErrorMessage: code.Message(err)})
			}
			resp.Responses = append(resp.Responses, result)
		}
		return append(recs, protectMoved(img, env, recs)...), resp, nil
	}
}

// reassign begins to move a partition to the brokers in target, the first of which will lead it.
func reassign(
	img *metadata.Image, env *Env, room *capacity, t *metadata.Topic, n int32, target []int32, newFactor bool,
) (*wire.PartitionChangeRecord, error) {
	p := t.Partitions[n]
	base := without(p.Replicas, p.Adding)
	if err := checkTarget(img, p, t.Name, n, target); err != nil {
		return nil, err
	}
	if !newFactor && len(target) != len(base) {
		return nil, code.Errorf(code.InvalidReplicationFactor, "Partition %s-%d has %d replica(s), and the request gives it %d but does not allow another replication factor.", t.Name, n, len(base), len(target))
	}
	if err := checkTeamReplicas(img, t.Name, len(base), len(target)); err != nil {
		return nil, err
	}
	if err := room.addReplicas(t.Name, without(target, p.Replicas)); err != nil {
		return nil, err
	}
	c := newChange(img, env, t.ID, n, p, env.minISR(img, t.Name))
	// What an earlier reassignment was about to add, and this one does not want, leaves at once, unless no other replica has
	// all committed records.
	unwanted := without(p.Adding, target)
	if onlyComplete(p, unwanted) {
		base = slices.Concat(base, unwanted)
	}
	c.Removing = without(base, target)
	c.Adding = without(target, base)
	c.place(slices.Concat(target, c.Removing))
	return c.record(), nil
}

// checkTarget returns an error if a partition cannot be moved to the brokers.
func checkTarget(img *metadata.Image, p metadata.Partition, topic string, n int32, target []int32) error {
	if len(target) == 0 {
		return code.Errorf(code.InvalidReplicaAssignment, "The new replicas of %s-%d are an empty list; name at least one broker, or null to cancel.", topic, n)
	}
	for i, id := range target {
		b := img.Broker(id)
		switch {
		case slices.Contains(target[:i], id):
			return code.Errorf(code.InvalidReplicaAssignment, "The new replicas of %s-%d include broker %d more than once.", topic, n, id)
		case b == nil:
			return code.Errorf(code.InvalidReplicaAssignment, "The new replicas of %s-%d include broker %d, but no such broker is registered.", topic, n, id)
		case cordoned(img, b) && !slices.Contains(p.Replicas, id):
			return code.Errorf(code.InvalidReplicaAssignment, "The new replicas of %s-%d include broker %d, whose log directories are all cordoned; open one, or choose another broker.", topic, n, id)
		case draining(img, id) && !slices.Contains(p.Replicas, id):
			return code.Errorf(code.InvalidReplicaAssignment,
				"The new replicas of %s-%d include broker %d, which has klamm.drain=true; delete that config, "+
					"or choose another broker.",
				topic, n, id)
		}
	}
	return checkStores(img, topic, without(p.Replicas, p.Adding), target)
}

// cordonedLogDirs is the broker's config that closes its log directories for new replicas.
const cordonedLogDirs = "cordoned.log.dirs"

// cordoned reports whether a broker takes no new replicas (KIP-1066): because its config closes all directories, from then on, or
// because its last heartbeat named each of them.
func cordoned(img *metadata.Image, b *metadata.Broker) bool {
	if img.Config(metadata.BrokerResource, strconv.Itoa(int(b.ID)))[cordonedLogDirs] == "*" {
		return true
	}
	return len(b.Directories) > 0 && !slices.ContainsFunc(b.Directories, func(d wire.UUID) bool { return !slices.Contains(b.Cordoned, d) })
}

// cancelReassignment returns a partition to the replicas that it had before.
func cancelReassignment(img *metadata.Image, env *Env, t *metadata.Topic, n int32) (*wire.PartitionChangeRecord, error) {
	p := t.Partitions[n]
	if len(p.Adding)+len(p.Removing) == 0 {
		return nil, code.Errorf(code.NoReassignmentInProgress, "Partition %s-%d is not being reassigned.", t.Name, n)
	}
	if onlyComplete(p, p.Adding) {
		toStart := without(p.Replicas, p.Adding)
		if p.Leader == metadata.NoLeader { // they need a leader to catch up with
			toStart = slices.Concat(completeReplicas(p), toStart)
		}
		return nil, code.Errorf(code.InvalidReplicaAssignment, "The reassignment of %s-%d cannot be cancelled now, because only replicas that it adds are in sync. Start the brokers %v first.", t.Name, n, toStart)
	}
	c := newChange(img, env, t.ID, n, p, env.minISR(img, t.Name))
	c.Adding, c.Removing = nil, nil
	c.place(without(p.Replicas, p.Adding))
	return c.record(), nil
}

// completeReplicas returns the replicas that a leader can be elected from without giving up committed records.
func completeReplicas(p metadata.Partition) []int32 {
	switch {
	case len(p.ISR) > 0:
		return p.ISR
	case len(p.ELR) > 0:
		return p.ELR
	}
	return p.LastKnownELR
}

// onlyComplete reports whether the partition has complete replicas, but none outside the given ones.
func onlyComplete(p metadata.Partition, replicas []int32) bool {
	return len(completeReplicas(p)) > 0 && len(without(completeReplicas(p), replicas)) == 0
}

// place changes the replicas. Those that stay keep their log directories, and those that go leave no trace.
func (c *change) place(replicas []int32) {
	dirs := make([]wire.UUID, len(replicas))
	for i, id := range replicas {
		if at := slices.Index(c.Replicas, id); at >= 0 && at < len(c.Directories) {
			dirs[i] = c.Directories[at]
		} else {
			dirs[i] = newDirectory(c.img.Broker(id))
		}
	}
	gone := without(c.old.Replicas, replicas)
	c.Replicas, c.Directories = replicas, dirs
	c.ISR, c.ELR, c.LastKnownELR = without(c.ISR, gone), without(c.ELR, gone), without(c.LastKnownELR, gone)
	if len(gone) > 0 {
		c.anew = true // in the new leader epoch, nobody takes them for replicas
	}
}

// finishReassignment ends a reassignment once the replicas that it adds are in sync, and enough are without those that it
// removes. It reports whether it did.
func (c *change) finishReassignment() bool {
	if len(c.Adding)+len(c.Removing) == 0 || len(without(c.Adding, c.ISR)) > 0 {
		return false
	}
	replicas, isr := without(c.Replicas, c.Removing), without(c.ISR, c.Removing)
	if len(isr) < min(c.minISR, len(replicas)) || c.choosesStart() || !c.keepsIntactReplica(isr) {
		return false
	}
	if slices.ContainsFunc(c.Adding, c.lacksStore) || c.allLackStore(isr) {
		return false // a broker has restarted without its store during the move
	}
	if slices.Contains(c.Removing, c.leader) && c.mustDrain() {
		c.handover = true
		return false
	}
	c.Adding, c.Removing = nil, nil
	c.place(replicas)
	return true
}

// without returns the elements of list that are not in gone.
func without(list, gone []int32) []int32 {
	if !slices.ContainsFunc(list, func(id int32) bool { return slices.Contains(gone, id) }) {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(gone, id) })
}

// assignReplicasToDirs notes in which log directories a broker has its replicas (KIP-858). The response is a
// *wire.AssignReplicasToDirsResponse.
func assignReplicasToDirs(req *wire.AssignReplicasToDirsRequest) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		resp := &wire.AssignReplicasToDirsResponse{Directories: []wire.AssignReplicasToDirsResponseDirectoryData{}}
		if err := checkEpoch(img, req.BrokerId, req.BrokerEpoch); err != nil {
			resp.ErrorCode = int16(code.Of(err))
			return nil, resp, nil
		}
		var recs []metadata.Record
		for _, rd := range req.Directories {
			dir := wire.AssignReplicasToDirsResponseDirectoryData{Id: rd.Id, Topics: []wire.AssignReplicasToDirsResponseTopicData{}}
			for _, rt := range rd.Topics {
				topic := wire.AssignReplicasToDirsResponseTopicData{TopicId: rt.TopicId, Partitions: []wire.AssignReplicasToDirsResponsePartitionData{}}
				t := img.TopicByID(rt.TopicId)
				for _, rp := range rt.Partitions {
					r, err := assignDirectory(img, env, t, rp.PartitionIndex, req.BrokerId, rd.Id)
					if r != nil {
						recs = append(recs, r)
					}
					topic.Partitions = append(topic.Partitions, wire.AssignReplicasToDirsResponsePartitionData{PartitionIndex: rp.PartitionIndex, ErrorCode: int16(code.Of(err))})
				}
				dir.Topics = append(dir.Topics, topic)
			}
			resp.Directories = append(resp.Directories, dir)
		}
		return recs, resp, nil
	}
}

func assignDirectory(img *metadata.Image, env *Env, t *metadata.Topic, n, broker int32, dir wire.UUID) (*wire.PartitionChangeRecord, error) {
	switch {
	case t == nil:
		return nil, code.UnknownTopicId
	case n < 0 || int(n) >= len(t.Partitions):
		return nil, code.UnknownTopicOrPartition
	}
	p := t.Partitions[n]
	at := slices.Index(p.Replicas, broker)
	if at < 0 {
		return nil, code.NotLeaderOrFollower
	}
	c := newChange(img, env, t.ID, n, p, env.minISR(img, t.Name))
	c.Directories = make([]wire.UUID, len(p.Replicas))
	copy(c.Directories, p.Directories)
	c.Directories[at] = dir
	if missing(img.Broker(broker), &c.Placement) && slices.Contains(p.ISR, broker) {
		c.without(broker) // the directory has failed since
	}
	return c.record(), nil
}
