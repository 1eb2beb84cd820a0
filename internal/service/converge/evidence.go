package converge

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/security/auth"
)

// enoughCommits is how often a sink with a backlog must be seen to advance. Once is not enough, because a task that fails also
// commits the records before the bad one.
const enoughCommits = 3

// evidenceFor returns a function that reports whether a new connector is known to work. It relies only on what Java's workers
// and older releases show too.
func evidenceFor(c Cluster, name string, declared manifest.Connector) func(context.Context) bool {
	if uses := reports.ConnectorUses(name, merged(declared.Config), nil); len(uses.Groups) > 0 {
		return (&sinkProgress{client: c.Client, uses: uses}).works
	}

	// Nothing tells a source without records from one that is about to fail.
	return func(ctx context.Context) bool {
		written, _ := c.Worker.Topics(ctx, name) // the worker may not track them
		return len(written) > 0
	}
}

// sinkProgress follows the offsets that a sink commits.
type sinkProgress struct {
	client *client.Client
	uses   reports.Uses

	ends    map[kadm.Partition]int64 // of the partitions that had records at the first look; nil before it
	lag     int64                    // behind those ends, at the latest look
	commits int                      // how often that has fallen
}

// works reports whether the sink has committed all records that it found, or keeps committing some. Without the rights to see
// that, it returns false.
func (s *sinkProgress) works(ctx context.Context) bool {
	if s.ends == nil && !s.findEnds(ctx) {
		return false
	}
	if len(s.ends) == 0 {
		return true
	}

	group := s.uses.Groups[0]
	if client.Forbidden(ctx, auth.Describe, auth.Group, group) != nil {
		return false
	}
	committed, err := s.client.Admin.FetchOffsets(ctx, group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return false
	}

	var lag int64
	for p, end := range s.ends {
		offset, _ := committed.Lookup(p.Topic, p.Partition)
		lag += max(end-max(offset.At, 0), 0)
	}

	if lag < s.lag {
		s.commits++
	}
	s.lag = lag
	return lag == 0 || s.commits >= enoughCommits
}

// findEnds reports whether it has found out where all inputs end.
func (s *sinkProgress) findEnds(ctx context.Context) bool {
	if len(client.ForbiddenAmong(ctx, auth.Describe, auth.Topic, s.uses.Reads)) > 0 {
		return false
	}
	listed, err := s.client.Admin.ListTopics(ctx)
	if err != nil {
		return false
	}

	inputs := slices.DeleteFunc(listed.Sorted(), func(t kadm.TopicDetail) bool { return !s.uses.ReadsTopic(t.Topic) })
	if len(inputs) == 0 {
		s.ends = map[kadm.Partition]int64{}
		return true
	}

	starts, _ := topics.ListOffsets(ctx, s.client, inputs, topics.AtStart)
	ends, _ := topics.ListOffsets(ctx, s.client, inputs, topics.AtEnd)

	found := map[kadm.Partition]int64{}
	for _, t := range inputs {
		for number := range t.Partitions {
			p := kadm.Partition{Topic: t.Topic, Partition: number}
			start, hasStart := starts[p]
			end, hasEnd := ends[p]
			if !hasStart || !hasEnd {
				return false
			}
			if end.Offset > start.Offset {
				found[p] = end.Offset
			}
		}
	}

	s.ends = found
	return true
}
