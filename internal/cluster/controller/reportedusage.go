package controller

import (
	"maps"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/team"
)

// reportedUsage is what teams use, as the brokers have reported it. It is soft state: a new controller begins without any,
// and the brokers then report all sizes again. The zero value is empty.
type reportedUsage struct {
	offset int64 // of the image that it was last pruned for
	teams  map[string]*teamUse
	sizes  map[partitionID]int64 // the bytes of the leader's log; also of deleted topics that can be restored
}

// teamUse is what one team uses.
type teamUse struct {
	pools [team.Directions]team.Pool

	// These follow from the sizes and the image at offset.
	offset  int64
	stored  int64 // with all replicas, and what is uploaded
	unknown int   // partitions with a leader that has not reported their size
}

// reportTeams notes what teams use of a broker, gives the broker its shares of their rates, and records which teams have
// run out of storage or have room again. The response is a *wire.ReportTeamsResponse.
func reportTeams(req *wire.ReportTeamsRequest) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		counted, brokers := env.Sessions.teams.current(img), img.NumActive()
		var recs []metadata.Record
		resp := &wire.ReportTeamsResponse{}
		for _, report := range req.Teams {
			t, ok := team.Find(img, report.Name)
			if !ok {
				continue
			}

			use := counted.of(t, img)
			for _, size := range report.Sizes {
				counted.note(use, img, req.BrokerId, size)
			}
			if r := use.storageRecord(t); r != nil {
				recs = append(recs, r)
			}

			result := wire.ReportTeamsResponseTeam{Name: t.Name, Stored: use.stored, Complete: use.unknown == 0}
			for d := range team.Directions {
				var grant team.Grant
				if int(d) < len(report.Demands) {
					demand := team.Demand{Rate: report.Demands[d].Rate, Throttled: report.Demands[d].Throttled}
					grant = use.pools[d].Report(req.BrokerId, demand, t.Rate(d), brokers, env.Now)
				}
				result.Grants = append(result.Grants, wire.ReportTeamsResponseGrant{
					Share:    grant.Share,
					Fallback: grant.Fallback,
					Used:     use.pools[d].Rate(t.Rate(d), env.Now),
				})
			}
			resp.Teams = append(resp.Teams, result)
		}
		return recs, resp, nil
	}
}

// storageRecord returns the record that brings a team's team.KeyFull up to date, or nil. A new controller has not heard of all
// partitions yet, which must not lift the limit.
func (use *teamUse) storageRecord(t team.Team) *wire.ClientQuotaRecord {
	switch full := t.CheckStorage(use.stored) != nil; {
	case full && t.Full < t.Storage:
		return &wire.ClientQuotaRecord{Entity: team.Entity(t.Name), KeyField: team.KeyFull, Value: float64(use.stored)}
	case !full && t.Full > 0 && use.unknown == 0:
		return &wire.ClientQuotaRecord{Entity: team.Entity(t.Name), KeyField: team.KeyFull, Remove: true}
	}
	return nil
}

// current returns the usage without the teams and topics that the image no longer has.
func (l *reportedUsage) current(img *metadata.Image) *reportedUsage {
	if l.teams == nil {
		l.teams, l.sizes = map[string]*teamUse{}, map[partitionID]int64{}
	}
	offset, _ := img.Offset()
	if offset == l.offset {
		return l
	}

	maps.DeleteFunc(l.teams, func(name string, _ *teamUse) bool {
		_, exists := team.Find(img, name)
		return !exists
	})
	if img.TopicsOffset() > l.offset {
		maps.DeleteFunc(l.sizes, func(id partitionID, _ int64) bool {
			return img.TopicByID(id.topic) == nil && img.DeletedTopic(id.topic) == nil
		})
	}
	l.offset = offset
	return l
}

// of returns what a team uses of the topics in the image.
func (l *reportedUsage) of(t team.Team, img *metadata.Image) *teamUse {
	use := l.teams[t.Name]
	if use == nil {
		use = &teamUse{offset: -1}
		l.teams[t.Name] = use
	}
	if use.offset == l.offset {
		return use
	}

	use.offset = l.offset
	use.stored = 0
	use.unknown = 0
	for topic := range t.Topics(img) {
		use.stored += uploadedBytes(img, topic)
		for n, p := range topic.Partitions {
			size, known := l.sizes[partitionID{topic.ID, int32(n)}]
			use.stored += size * team.Copies(p)
			if !known && p.Leader != metadata.NoLeader {
				use.unknown++
			}
		}
	}

	// A disk that gets full drops deleted topics, but the store keeps them for as long as they can be restored.
	for deleted := range img.DeletedTopics() {
		if t.Owns(img, deleted.Name) {
			use.stored += uploadedBytes(img, deleted.Topic)
		}
	}
	return use
}

// uploadedBytes returns what a topic has in the store.
func uploadedBytes(img *metadata.Image, topic *metadata.Topic) (bytes int64) {
	for n := range topic.Partitions {
		if tier := img.Tier(metadata.PartitionID{Topic: topic.ID, Index: int32(n)}); tier != nil {
			bytes += tier.Bytes
		}
	}
	return bytes
}

// note records the size of one of a team's partitions. Only its leader's word counts, so that no partition counts twice.
func (l *reportedUsage) note(use *teamUse, img *metadata.Image, broker int32, size wire.ReportTeamsRequestSize) {
	topic := img.TopicByID(size.TopicId)
	if topic == nil || size.PartitionIndex < 0 || int(size.PartitionIndex) >= len(topic.Partitions) {
		return
	}
	p := topic.Partitions[size.PartitionIndex]
	if p.Leader == metadata.NoLeader || p.Leader != broker {
		return
	}

	id := partitionID{size.TopicId, size.PartitionIndex}
	old, known := l.sizes[id]
	l.sizes[id] = size.Bytes
	use.stored += (size.Bytes - old) * team.Copies(p)
	if !known {
		use.unknown--
	}
}
