package restorepoint

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
)

// The scope state saves state, and that is useless without the records that its owner has yet to read. So a point also
// includes the inputs of share groups, stream applications, views and queries. Only their coordinators know those.

// inputsTimeout limits how long a broker asks its coordinators.
const inputsTimeout = 2 * time.Second

// sqlGroupPrefix is in the group id of each view and query, possibly after the prefix of a team.
const sqlGroupPrefix = "_klamm-sql-"

// inputs is a set of topics that saved state depends on.
type inputs map[points.UUID]bool

// inputsOf returns the topics that the brokers have reported, and whether those are all.
func inputsOf(survey answers) (all inputs, complete bool) {
	all = inputs{}
	complete = len(survey.errors) == 0
	for _, r := range survey.results {
		complete = complete && !r.Unsure
		for _, id := range r.Inputs {
			all[id] = true
		}
	}
	return all, complete
}

// surveyInputs asks the coordinators on this broker which topics their groups read.
func (e *Engine) surveyInputs(ctx context.Context, s *step) *result {
	ctx, cancel := context.WithTimeout(ctx, inputsTimeout)
	defer cancel()

	image := e.image()
	r := new(result)
	stateful := map[string]bool{}

	shares := backup.ShareGroups(e.cfg.Shares)
	for _, shard := range e.ledShards(image, shares.Topic) {
		positions, err := shares.Read(ctx, image, shard)
		r.Unsure = r.Unsure || err != nil
		for _, at := range positions {
			stateful[at.Topic] = true
		}
	}

	applications := applicationIDs(image)
	for _, shard := range e.ledShards(image, coordinator.OffsetsTopic) {
		reply, err := e.cfg.Groups.CallAt(ctx, shard, group.ListInputs())
		if err != nil {
			r.Unsure = true
			continue
		}

		for _, g := range reply.([]group.Inputs) {
			hasState := g.Streams || applications[g.Group] || strings.Contains(g.Group, sqlGroupPrefix)
			for _, topic := range g.Topics {
				stateful[topic] = stateful[topic] || hasState || s.AllGroups
			}
		}
	}

	for _, name := range slices.Sorted(maps.Keys(stateful)) {
		if topic := image.Topic(name); topic != nil && stateful[name] {
			r.Inputs = append(r.Inputs, points.UUID(topic.ID))
		}
	}
	return r
}

// ledShards returns the partitions of a coordinator's topic that this broker leads.
func (e *Engine) ledShards(image *metadata.Image, name string) (led []int32) {
	topic := image.Topic(name)
	if topic == nil {
		return nil
	}

	for shard, p := range topic.Partitions {
		if p.Leader == e.cfg.NodeID {
			led = append(led, int32(shard))
		}
	}
	return led
}

// applicationIDs returns the ids that stream applications with internal topics may have. Such a topic is named
// ID-NAME-SUFFIX, and both parts may contain dashes. A wrong guess only includes a topic too many.
func applicationIDs(image *metadata.Image) map[string]bool {
	ids := map[string]bool{}
	for t := range image.Topics() {
		if !hasInternalSuffix(t.Name) {
			continue
		}

		stem := t.Name[:strings.LastIndexByte(t.Name, '-')]
		for i := range stem {
			if stem[i] == '-' {
				ids[stem[:i]] = true
			}
		}
	}
	return ids
}
