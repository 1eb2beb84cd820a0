package controller

import (
	"bytes"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The types of ElectLeaders.
const (
	ElectPreferred = 0
	ElectUnclean   = 1
)

// electLeaders decides on an ElectLeaders request (KIP-460). The response is a *wire.ElectLeadersResponse. A
// request without partitions means all partitions; the response then omits those that need no election.
func electLeaders(req *wire.ElectLeadersRequest) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		var recs []metadata.Record
		resp := &wire.ElectLeadersResponse{ReplicaElectionResults: []wire.ElectLeadersResponseReplicaElectionResult{}}
		one := func(topic string, n int32) wire.ElectLeadersResponsePartitionResult {
			r, err := electOne(img, env, topic, n, req.ElectionType)
			if r != nil {
				recs = append(recs, r)
			}
			return wire.ElectLeadersResponsePartitionResult{PartitionId: n, ErrorCode: int16(code.Of(err)), ErrorMessage: code.Message(err)}
		}
		if req.ElectionType != ElectPreferred && req.ElectionType != ElectUnclean {
			resp.ErrorCode = int16(code.InvalidRequest)
		}
		if req.TopicPartitions == nil {
			for t := range img.Topics() {
				result := wire.ElectLeadersResponseReplicaElectionResult{Topic: t.Name, PartitionResult: []wire.ElectLeadersResponsePartitionResult{}}
				for n := range t.Partitions {
					if p := one(t.Name, int32(n)); p.ErrorCode != int16(code.ElectionNotNeeded) {
						result.PartitionResult = append(result.PartitionResult, p)
					}
				}
				if len(result.PartitionResult) > 0 {
					resp.ReplicaElectionResults = append(resp.ReplicaElectionResults, result)
				}
			}
			return recs, resp, nil
		}
		type partition struct {
			topic string
			n     int32
		}
		seen := map[partition]bool{}
		for _, t := range req.TopicPartitions {
			result := wire.ElectLeadersResponseReplicaElectionResult{Topic: t.Topic, PartitionResult: []wire.ElectLeadersResponsePartitionResult{}}
			for _, n := range t.Partitions {
				if !seen[partition{t.Topic, n}] {
					seen[partition{t.Topic, n}] = true
					result.PartitionResult = append(result.PartitionResult, one(t.Topic, n))
				}
			}
			resp.ReplicaElectionResults = append(resp.ReplicaElectionResults, result)
		}
		return recs, resp, nil
	}
}

func electOne(img *metadata.Image, env *Env, name string, n int32, kind int8) (*wire.PartitionChangeRecord, error) {
	if kind != ElectPreferred && kind != ElectUnclean {
		return nil, code.Errorf(code.InvalidRequest, "Unknown election type %d; preferred is 0, unclean is 1.", kind)
	}
	t := img.Topic(name)
	if t == nil {
		return nil, code.Errorf(code.UnknownTopicOrPartition, "Topic '%s' does not exist.", name)
	}
	if n < 0 || int(n) >= len(t.Partitions) {
		return nil, code.Errorf(code.UnknownTopicOrPartition, "Topic '%s' has no partition %d.", name, n)
	}
	p := t.Partitions[n]
	c := newChange(img, env, t.ID, n, p, env.minISR(img, name))
	if kind == ElectPreferred && p.Leader == p.Replicas[0] || kind == ElectUnclean && p.Leader != metadata.NoLeader && len(c.diverged()) == 0 {
		return nil, code.Errorf(code.ElectionNotNeeded, "Leader election not needed: partition %s-%d is led by broker %d.", name, n, p.Leader)
	}
	c.election = preferred
	if kind == ElectUnclean {
		c.election = forced
	}
	r := c.record()
	if kind == ElectPreferred && c.lacksStore(p.Replicas[0]) {
		return r, errNoStore(code.PreferredLeaderNotAvailable, name, img.Broker(p.Replicas[0]))
	}
	if _, outranked := c.betterThan(p.Replicas[0]); outranked && kind == ElectPreferred {
		reason := "a slow disk that is set aside"
		switch {
		case c.damaged(p.Replicas[0]):
			reason = "damaged records that are not repaired yet"
		case c.leaving(p.Replicas[0]):
			reason = "begun to stop"
		}
		return r, code.Errorf(code.PreferredLeaderNotAvailable,
			"Broker %d, the preferred leader of %s-%d, has %s. See klamm cluster health.", p.Replicas[0], name, n, reason)
	}
	if kind == ElectPreferred && (c.leader != p.Replicas[0] && !(c.handover && c.preferredCanLead())) {
		return r, code.Errorf(code.PreferredLeaderNotAvailable, "Broker %d, the preferred leader of %s-%d, is not alive or not in sync.", p.Replicas[0], name, n)
	}
	if c.leader == metadata.NoLeader {
		if i := slices.IndexFunc(p.Replicas, c.lacksStore); i >= 0 {
			return r, errNoStore(code.EligibleLeadersNotAvailable, name, img.Broker(p.Replicas[i]))
		}
		return r, code.Errorf(code.EligibleLeadersNotAvailable, "No replica of %s-%d is alive.", name, n)
	}
	return r, nil
}

// alterPartition decides on a leader's request to change the ISR (KIP-497, KIP-841, KIP-903). The response is a
// *wire.AlterPartitionResponse. Since version 3 the request has the epochs of the replicas, and since version 2
// topic ids instead of names.
func alterPartition(req *wire.AlterPartitionRequest, version int16) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		resp := &wire.AlterPartitionResponse{Topics: []wire.AlterPartitionResponseTopicData{}}
		if err := checkEpoch(img, req.BrokerId, req.BrokerEpoch); err != nil {
			resp.ErrorCode = int16(code.Of(err))
			return nil, resp, nil
		}
		var recs []metadata.Record
		type partition struct {
			topic wire.UUID
			n     int32
		}
		seen := map[partition]bool{}
		for _, rt := range req.Topics {
			t := img.TopicByID(rt.TopicId)
			missing := code.UnknownTopicId
			if version < 2 {
				t = img.Topic(rt.TopicName)
				missing = code.UnknownTopicOrPartition
			}
			result := wire.AlterPartitionResponseTopicData{TopicId: rt.TopicId, TopicName: rt.TopicName, Partitions: []wire.AlterPartitionResponsePartitionData{}}
			for i := range rt.Partitions {
				rp := &rt.Partitions[i]
				out := wire.AlterPartitionResponsePartitionData{PartitionIndex: rp.PartitionIndex, Isr: []int32{}}
				switch {
				case t == nil:
					out.ErrorCode = int16(missing)
				case rp.PartitionIndex < 0 || int(rp.PartitionIndex) >= len(t.Partitions):
					out.ErrorCode = int16(code.UnknownTopicOrPartition)
				case seen[partition{t.ID, rp.PartitionIndex}]:
					out.ErrorCode = int16(code.InvalidRequest)
				default:
					seen[partition{t.ID, rp.PartitionIndex}] = true
					r, err := alterOne(img, env, t, req.BrokerId, rp, version)
					if r != nil {
						recs = append(recs, r)
					}
					out.ErrorCode = int16(code.Of(err))
					if err == nil {
						p := after(t.Partitions[rp.PartitionIndex], r)
						out.LeaderId, out.LeaderEpoch, out.PartitionEpoch = p.Leader, p.LeaderEpoch, p.PartitionEpoch
						out.Isr, out.LeaderRecoveryState = p.ISR, p.RecoveryState
					}
				}
				result.Partitions = append(result.Partitions, out)
			}
			resp.Topics = append(resp.Topics, result)
		}
		return append(recs, protectMoved(img, env, recs)...), resp, nil
	}
}

func after(p metadata.Partition, r *wire.PartitionChangeRecord) metadata.Partition {
	if r == nil {
		return p
	}
	return p.Merge(r)
}

func alterOne(img *metadata.Image, env *Env, t *metadata.Topic, broker int32, rp *wire.AlterPartitionRequestPartitionData, version int16) (*wire.PartitionChangeRecord, error) {
	p := t.Partitions[rp.PartitionIndex]
	isr := rp.NewIsr
	if version >= 3 {
		isr = make([]int32, len(rp.NewIsrWithEpochs))
		for i, b := range rp.NewIsrWithEpochs {
			isr[i] = b.BrokerId
		}
	}
	recovering := rp.LeaderRecoveryState == metadata.Recovering
	switch {
	case rp.LeaderEpoch > p.LeaderEpoch || rp.PartitionEpoch > p.PartitionEpoch:
		return nil, code.NotController // the caller has newer metadata, so there is another controller now
	case rp.LeaderEpoch < p.LeaderEpoch:
		return nil, code.FencedLeaderEpoch
	case broker != p.Leader:
		return nil, code.InvalidRequest
	case rp.PartitionEpoch < p.PartitionEpoch:
		return nil, code.InvalidUpdateVersion
	case !distinctReplicas(isr, p.Replicas) || !slices.Contains(isr, p.Leader):
		return nil, code.InvalidRequest
	case rp.LeaderRecoveryState < 0 || rp.LeaderRecoveryState > metadata.Recovering,
		recovering && len(isr) > 1, recovering && p.RecoveryState == metadata.Recovered:
		return nil, code.InvalidRequest
	}
	c := newChange(img, env, t.ID, rp.PartitionIndex, p, env.minISR(img, t.Name))
	c.ISR, c.election = isr, stay
	for i, id := range isr {
		b := img.Broker(id)
		// A member without an epoch only has to be alive, as in older versions, but one that joins must name its
		// epoch: it may have restarted since the fetch that counts, and have lost its log's tail (KIP-903).
		stale := false
		if version >= 3 && b != nil {
			epoch := rp.NewIsrWithEpochs[i].BrokerEpoch
			stale = epoch != b.Epoch && (epoch != -1 || !slices.Contains(p.ISR, id))
		}
		if !alive(img, p.Placement, id) || stale || !slices.Contains(p.ISR, id) && c.keptOut(id) {
			if version > 1 {
				return outdate(t.ID, rp.PartitionIndex, p), code.IneligibleReplica
			}
			return outdate(t.ID, rp.PartitionIndex, p), code.OperationNotAttempted
		}
	}
	c.recover = rp.LeaderRecoveryState
	return c.record(), nil
}

// outdate changes nothing but the partition epoch. A leader that learns that its change was refused no longer
// waits for the replicas that it wanted to add. Another copy of the same request, sent when an answer was late,
// must not add them afterwards.
func outdate(topic wire.UUID, n int32, p metadata.Partition) *wire.PartitionChangeRecord {
	r := wire.NewPartitionChangeRecord()
	r.TopicId, r.PartitionId, r.Isr = topic, n, slices.Clone(p.ISR)
	return r
}

// distinctReplicas reports whether isr is a list of replicas, not empty and without duplicates.
func distinctReplicas(isr, replicas []int32) bool {
	for i, id := range isr {
		if slices.Contains(isr[:i], id) || !slices.Contains(replicas, id) {
			return false
		}
	}
	return len(isr) > 0
}

// withoutBrokers returns the changes of all partitions when brokers are no longer alive in img: they leave the
// ISR, and other replicas lead.
func withoutBrokers(img *metadata.Image, env *Env, brokers ...int32) []metadata.Record {
	return everyPartition(img, env, func(p metadata.Partition) bool {
		return slices.Contains(brokers, p.Leader) || slices.ContainsFunc(p.ISR, func(id int32) bool { return slices.Contains(brokers, id) })
	}, func(c *change) { c.without(brokers...) })
}

// withBroker returns the elections that are possible when a broker is alive again in img.
func withBroker(img *metadata.Image, env *Env, broker int32) []metadata.Record {
	return everyPartition(img, env, func(p metadata.Partition) bool {
		return p.Leader == metadata.NoLeader && slices.Contains(p.Replicas, broker)
	}, nil)
}

// everyPartition changes the partitions that match, in the order of the topics' names.
func everyPartition(img *metadata.Image, env *Env, match func(metadata.Partition) bool, edit func(*change)) (recs []metadata.Record) {
	for t := range img.Topics() {
		recs = append(recs, changeTopic(img, env, t, match, edit)...)
	}
	return recs
}

// changeTopic changes the partitions of a topic that match, by edit if that is not nil. Then it updates their
// ELR and leader.
func changeTopic(img *metadata.Image, env *Env, t *metadata.Topic, match func(metadata.Partition) bool, edit func(*change)) (recs []metadata.Record) {
	minISR := 0 // not looked up yet
	how := online
	for n, p := range t.Partitions {
		if !match(p) {
			continue
		}
		if minISR == 0 {
			minISR = env.minISR(img, t.Name)
			if env.unclean(img, t.Name) {
				how = unclean
			}
		}
		c := newChange(img, env, t.ID, int32(n), p, minISR)
		c.election = how
		if edit != nil {
			edit(c)
		}
		if r := c.record(); r != nil {
			recs = append(recs, r)
		}
	}
	return recs
}

func sameDirectory(a, b []wire.UUID) bool {
	return slices.ContainsFunc(a, func(x wire.UUID) bool {
		return metadata.IsRealDirectory(x) && slices.ContainsFunc(b, func(y wire.UUID) bool { return bytes.Equal(x[:], y[:]) })
	})
}
