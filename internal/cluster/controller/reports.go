package controller

import (
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

type partitionID struct {
	topic wire.UUID
	index int32
}

// report is what a broker has said about one of its replicas.
type report struct {
	wire.ReplicaReport
	broker      int32
	brokerEpoch int64
	since       time.Time // of the first report in these broker and leader epochs
}

// reports holds the latest reports of each broker. Brokers repeat them for as long as they matter, so a new controller
// needs none from the last one. The zero value is empty.
type reports map[int32]map[partitionID]report

// replace replaces the reports of a broker.
func (rs *reports) replace(b *metadata.Broker, list []wire.ReplicaReport, now time.Time) {
	if *rs == nil {
		*rs = reports{}
	}
	next := make(map[partitionID]report, len(list))
	for _, r := range list {
		id, since := partitionID{r.Topic, r.Partition}, now
		if old, ok := rs.find(b, id, r.LeaderEpoch); ok {
			since = old.since
		}
		next[id] = report{ReplicaReport: r, broker: b.ID, brokerEpoch: b.Epoch, since: since}
	}
	(*rs)[b.ID] = next
}

// find returns a broker's report on a partition, unless the broker has restarted or the leader has changed since.
func (rs reports) find(b *metadata.Broker, id partitionID, leaderEpoch int32) (report, bool) {
	r, ok := rs[b.ID][id]
	return r, ok && r.brokerEpoch == b.Epoch && r.LeaderEpoch == leaderEpoch
}

// reportReplicas notes a broker's reports, and holds the elections that they make possible. The response is a
// *wire.AlterPartitionResponse.
func reportReplicas(req *wire.AlterPartitionRequest, list []wire.ReplicaReport) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		resp := &wire.AlterPartitionResponse{Topics: []wire.AlterPartitionResponseTopicData{}}
		if err := checkEpoch(img, req.BrokerId, req.BrokerEpoch); err != nil {
			resp.ErrorCode = int16(code.Of(err))
			return nil, resp, nil
		}
		env.Sessions.reports.replace(img.Broker(req.BrokerId), list, env.Now)
		conditions := req.ReplicaConditions()
		env.Sessions.conditions.replace(img.Broker(req.BrokerId), conditions)

		var recs []metadata.Record
		seen := make(map[partitionID]bool, len(list))
		for _, r := range list {
			id, t := partitionID{r.Topic, r.Partition}, img.TopicByID(r.Topic)
			if t == nil || r.Partition < 0 || int(r.Partition) >= len(t.Partitions) || seen[id] {
				continue
			}
			seen[id] = true
			p := t.Partitions[r.Partition]
			handsOver := p.Handover && p.Leader == req.BrokerId && r.LeaderEpoch == p.LeaderEpoch
			drained := handsOver && r.Status == wire.ReplicaDrained && r.PartitionEpoch == p.PartitionEpoch
			busy := handsOver && (r.Status == wire.ReplicaBusy || r.Status == wire.ReplicaDeclining)
			if p.Leader != metadata.NoLeader && !drained && !busy {
				continue
			}

			c := newChange(img, env, t.ID, r.Partition, p, env.minISR(img, t.Name))
			switch {
			case drained:
				c.finishHandover()
			case busy:
				c.awaitJobs(r.Status)
			case env.unclean(img, t.Name):
				c.election = unclean
			}
			if rec := c.record(); rec != nil {
				recs = append(recs, rec)
			}
		}

		recs = append(recs, applyConditions(img, env, conditions, seen)...)
		if req.Leaving() {
			recs = append(recs, leave(apply(img, recs...), env, img.Broker(req.BrokerId))...)
		}
		return append(recs, protectMoved(img, env, recs)...), resp, nil
	}
}
