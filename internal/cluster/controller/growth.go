package controller

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/growth"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// GrowthAction returns what a CreatePartitions request asks for besides partitions. It is empty for Kafka's clients.
func GrowthAction(req *wire.CreatePartitionsRequest) growth.Action {
	action, _ := req.Tags.Field(tagged.Growth)
	return growth.Action(action)
}

// decidePartitions returns the decision on any kind of CreatePartitions request.
func decidePartitions(req *wire.CreatePartitionsRequest, by Asker) Decision {
	if step, ok := req.Tags.Field(tagged.GrowthStep); ok {
		return stepGrowth(step)
	}

	switch action := GrowthAction(req); action {
	case "":
		return withGrowths(req, createPartitions(req, by))
	case growth.KeepOrder:
		return withGrowths(req, withDelayTopics(req, by))
	case growth.Open:
		return openPartitions(req)
	default:
		return func(*metadata.Image, *Env) ([]metadata.Record, wire.Message, error) {
			return nil, nil, code.Errorf(code.InvalidRequest, "This cluster does not know the action %.40q; upgrade it.", action)
		}
	}
}

// withGrowths adds the growth of each topic that gets partitions. It is in the same step as they are, so that no broker ever
// serves a partition that should be held.
func withGrowths(req *wire.CreatePartitionsRequest, create Decision) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		recs, resp, err := create(img, env)
		if err != nil || img.Feature(releases.Feature) < releases.Level08 {
			return recs, resp, err
		}

		var grown []wire.UUID
		counts := map[wire.UUID]int32{}
		for _, r := range recs {
			p := r.(*wire.PartitionRecord)
			if counts[p.TopicId] == 0 {
				grown = append(grown, p.TopicId)
			}
			counts[p.TopicId] = p.PartitionId + 1
		}

		for _, id := range grown {
			next := nextGrowth(img, env, img.TopicByID(id), counts[id], GrowthAction(req))
			recs = append(recs, metadata.GrowthRecord(id, next))
		}
		return recs, resp, nil
	}
}

// nextGrowth returns the growth of a topic that gets partitions. One that is under way goes on.
func nextGrowth(img *metadata.Image, env *Env, t *metadata.Topic, to int32, action growth.Action) *metadata.Growth {
	from := int32(len(t.Partitions))

	var next metadata.Growth
	if t.Growth != nil {
		next = *t.Growth
	}
	next.Sequence = env.NextOffset
	if next.Unannounced == 0 {
		next.Unannounced = from
	}

	if action == growth.KeepOrder && growth.KeepsOrder(int(from), int(to)) && mayHold(img, t.Name) {
		next.From, next.To = from, to
		next.Began = env.Now.UnixMilli()
		next.Line = nil
		next.Held = next.NewPartitions()
	}
	return &next
}

// mayHold is false for the topics whose keys no producer of this cluster places, or that no group reads in order.
func mayHold(img *metadata.Image, topic string) bool {
	configs := img.Config(metadata.TopicResource, topic)
	return !isGrowing(topic) && delay.Target(configs) == "" && mirroring.Name(configs) == ""
}

// withDelayTopics is createPartitions for growth.KeepOrder. A delay topic delivers to the partition of the same number, so
// it must grow with its target, or a key's delayed records would stay in the old partition. Both grow, or neither.
func withDelayTopics(req *wire.CreatePartitionsRequest, by Asker) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		results := map[string]partitionsResult{}

		all := *req
		all.Topics = nil
		for _, t := range req.Topics {
			if result, isDecided := decideEarly(img, t); isDecided {
				results[t.Name] = result
			} else {
				all.Topics = append(all.Topics, t)
			}
		}
		targets := addDelayTopics(img, &all)

		recs, response, err := createPartitions(&all, by)(img, env)
		if err != nil {
			return nil, nil, err
		}

		// The delay topics come last, so their targets have a result by then.
		resp := response.(*wire.CreatePartitionsResponse)
		for _, r := range resp.Results {
			results[r.Name] = r
			if target, isAdded := targets[r.Name]; isAdded && results[target].ErrorCode == 0 {
				r.Name = target
				results[target] = r
			}
		}

		resp.Results = resp.Results[:0]
		for _, t := range req.Topics {
			resp.Results = append(resp.Results, results[t.Name])
		}

		isRefused := func(r metadata.Record) bool {
			name := img.TopicByID(r.(*wire.PartitionRecord).TopicId).Name
			return results[cmp.Or(targets[name], name)].ErrorCode != 0
		}
		return slices.DeleteFunc(recs, isRefused), resp, nil
	}
}

// decideEarly returns the result for a topic that gets no partitions from growth.KeepOrder, unlike from Kafka's request.
func decideEarly(
	img *metadata.Image, asked wire.CreatePartitionsRequestCreatePartitionsTopic,
) (_ partitionsResult, isDecided bool) {
	switch t := img.Topic(asked.Name); {
	case t == nil:
	case t.Growth.HoldsAny() && int(asked.Count) > len(t.Partitions):
		return newPartitionsResult(t.Name, code.Errorf(code.PolicyViolation,
			"Topic '%s' still holds partitions from its last growth; klamm topic describe %[1]s shows what they wait for.", t.Name)), true
	case int(asked.Count) == len(t.Partitions) && delay.Target(img.Config(metadata.TopicResource, t.Name)) != "":
		return newPartitionsResult(t.Name, nil), true // it has grown with its target, which the client need not know
	}
	return partitionsResult{}, false
}

// addDelayTopics adds the delay topics of a request's topics to it, and returns the target of each.
func addDelayTopics(img *metadata.Image, req *wire.CreatePartitionsRequest) (targets map[string]string) {
	counts := map[string]int32{}
	for _, t := range req.Topics {
		counts[t.Name] = t.Count
	}

	targets = map[string]string{}
	for resource, configs := range img.ConfigResources() {
		target := delay.Target(configs)
		if resource.Type != metadata.TopicResource || counts[target] == 0 || counts[resource.Name] > 0 {
			continue
		}

		if t := img.Topic(resource.Name); t != nil && int(counts[target]) > len(t.Partitions) {
			targets[t.Name] = target
			req.Topics = append(req.Topics, wire.CreatePartitionsRequestCreatePartitionsTopic{
				Name:  t.Name,
				Count: counts[target],
			})
		}
	}
	return targets
}

type partitionsResult = wire.CreatePartitionsResponseCreatePartitionsTopicResult

func newPartitionsResult(topic string, err error) partitionsResult {
	return partitionsResult{
		Name:         topic,
		ErrorCode:    int16(code.Of(err)),
		ErrorMessage: code.Message(err),
	}
}

// openPartitions decides on growth.Open. The partitions are not held again.
func openPartitions(req *wire.CreatePartitionsRequest) Decision {
	return func(img *metadata.Image, env *Env) (recs []metadata.Record, _ wire.Message, _ error) {
		resp := &wire.CreatePartitionsResponse{Results: []partitionsResult{}}
		for _, asked := range req.Topics {
			var err error
			switch t := img.Topic(asked.Name); {
			case t == nil:
				err = code.Errorf(code.UnknownTopicOrPartition, "Topic '%s' does not exist.", asked.Name)
			case t.Growth.KeepsOrder() && !req.ValidateOnly:
				rest := &metadata.Growth{Sequence: env.NextOffset, Unannounced: t.Growth.Unannounced}
				recs = append(recs, metadata.GrowthRecord(t.ID, rest))
			}
			resp.Results = append(resp.Results, newPartitionsResult(asked.Name, err))
		}
		return recs, resp, nil
	}
}

// growthStep is the value of tagged.GrowthStep.
type growthStep struct {
	Topic    []byte           `json:"topic"`
	Sequence int64            `json:"sequence"`
	Next     *metadata.Growth `json:"next"`
}

// GrowthStep returns the request with which a broker replaces the growth of a topic, or ends it with nil. It does nothing
// if the growth has changed since the broker saw it.
func GrowthStep(t *metadata.Topic, next *metadata.Growth) *wire.CreatePartitionsRequest {
	step, _ := json.Marshal(growthStep{Topic: t.ID[:], Sequence: t.Growth.Sequence, Next: next}) // only numbers and bytes
	return &wire.CreatePartitionsRequest{Tags: wire.OneTag(tagged.GrowthStep, step)}
}

// stepGrowth decides on a GrowthStep.
func stepGrowth(encoded []byte) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		var step growthStep
		if err := json.Unmarshal(encoded, &step); err != nil || len(step.Topic) != len(wire.UUID{}) {
			return nil, nil, code.Errorf(code.InvalidRequest, "The step of a growth cannot be read.")
		}

		resp := &wire.CreatePartitionsResponse{}
		t := img.TopicByID(wire.UUID(step.Topic))
		if t == nil || t.Growth == nil || t.Growth.Sequence != step.Sequence {
			return nil, resp, nil
		}

		if step.Next != nil {
			step.Next.Sequence = env.NextOffset
		}
		return []metadata.Record{metadata.GrowthRecord(t.ID, step.Next)}, resp, nil
	}
}

// inheritGrowth returns the record that gives a restored topic the growth that it had when it was deleted, if any.
func inheritGrowth(old *metadata.DeletedTopic, id wire.UUID) []metadata.Record {
	if old.Growth == nil {
		return nil
	}
	return []metadata.Record{metadata.GrowthRecord(id, old.Growth)}
}
