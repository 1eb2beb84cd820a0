package api

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/grow"
	"github.com/klamm/klamm/internal/broker/lag"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/growth"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// growthAPI serves the field tagged.Growth, in ListOffsets, Metadata and CreatePartitions.
type growthAPI struct {
	permissions
	engine   *grow.Engine // nil if the field is ignored
	surveyor *lag.Surveyor
	delivery *delivery.Set
}

// answer answers the survey of another broker. The caller must be a node.
func (api *growthAPI) answer(ctx context.Context, encoded []byte, r *rpc.Reply) wire.Message {
	var query grow.Query
	if err := json.Unmarshal(encoded, &query); err != nil {
		refuse(r, err)
		return nil
	}

	return &wire.ListOffsetsResponse{Tags: ownTag(tagged.Growth, api.engine.Answer(ctx, &query))}
}

// describe answers a growth.Query with the topics, groups and producers that the client may see. It adds the field to tags.
func (api *growthAPI) describe(
	ctx context.Context, c *rpc.Call, image *metadata.Image, encoded []byte, tags *wire.Tags,
) *wire.Tags {
	var query growth.Query
	if api.engine == nil || json.Unmarshal(encoded, &query) != nil {
		return tags
	}

	all := api.engine.Statuses(ctx, image, func(topic string) bool {
		return (len(query.Topics) == 0 || slices.Contains(query.Topics, topic)) && api.sees(c, auth.Describe, auth.Topic, topic)
	})
	for _, s := range all {
		for i := range s.Groups {
			if !api.sees(c, auth.Describe, auth.Group, s.Groups[i].Name) {
				s.Groups[i].Name = ""
			}
		}

		if !api.sees(c, auth.Alter, auth.Topic, s.Topic) && !api.sees(c, auth.Describe, auth.Cluster, auth.ClusterName) {
			for i := range s.Producers {
				s.Producers[i].ClientID, s.Producers[i].Address = "", ""
			}
		}
	}

	answer := ownTag(tagged.Growth, all)
	if tags != nil {
		answer.Fields = slices.Concat(tags.Fields, answer.Fields) // in the order of their ids
	}
	return answer
}

// checkQueue refuses partitions for an ordered queue with unfinished jobs, unless their readers will be held back. Otherwise a
// key's next job could run before its earlier ones.
func (api *growthAPI) checkQueue(
	ctx context.Context, image *metadata.Image, name string, count int32, action growth.Action,
) error {
	t, configs := image.Topic(name), image.Config(metadata.TopicResource, name)
	switch {
	case api.engine == nil, t == nil, int(count) <= len(t.Partitions), action == growth.Open:
		return nil
	case !queue.IsQueue(configs), !api.delivery.Settings(name).Ordered:
		return nil
	case mirroring.Name(configs) != "": // it has to follow its source, where its workers run
		return nil
	}

	isRaised := image.Feature(releases.Feature) >= releases.Level08
	if isRaised && action == growth.KeepOrder && growth.KeepsOrder(len(t.Partitions), int(count)) {
		return nil
	}

	remedy := "wait until it is empty, or run klamm cluster upgrade first"
	if isRaised {
		remedy = "wait until it is empty, or use klamm topic add-partitions with a multiple of its partitions"
	}

	switch jobs, known := api.surveyor.UnfinishedJobs(ctx, t); {
	case !known:
		return code.Errorf(code.PolicyViolation,
			"Queue '%s' is ordered, and its jobs cannot be counted; try again when all its partitions have a leader.", name)
	case jobs > 0:
		return code.Errorf(code.PolicyViolation,
			"Queue '%s' is ordered and has %d unfinished job(s), which newer ones could overtake; %s.", name, jobs, remedy)
	}
	return nil
}

// noteWrites tells the engine of the records that a run is about to append.
func (api *growthAPI) noteWrites(s *scratch, calls []rpc.Call) {
	for i := range s.slots {
		l := &s.slots[i]
		if c := &calls[l.call]; l.pending() {
			api.engine.Writing(c, l.partition, l.produced.Records)
		}
	}
}
