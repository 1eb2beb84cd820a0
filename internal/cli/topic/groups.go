package topic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
)

// lag is a group that has committed offsets in a topic.
type lag struct {
	Group      string `json:"group"`
	State      string `json:"state"`      // empty if unknown
	Partitions int    `json:"partitions"` // with a committed offset
	Lag        int64  `json:"lag"`        // records between the committed offsets and the ends
}

// The limits of readers, so that describing a topic does not overload a cluster with very many groups.
const (
	mostGroups  = 5000 // total
	groupsAtOne = 500  // in one request
)

// readers returns the groups that have committed offsets in topics, by topic and sorted by name. note says so if some
// groups are missing.
func readers(ctx context.Context, cl *client.Client, topics []kadm.TopicDetail, ends map[kadm.Partition]kadm.ListedOffset) (by map[string][]lag, note string) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	const untold = "some groups may be missing, because not all brokers answered"
	listed, err := cl.Admin.ListGroups(ctx)
	if err != nil {
		var one *kadm.ShardErrors
		if !errors.As(err, &one) {
			return nil, "could not list the groups: " + err.Error()
		}
		note = untold
	}
	groups := listed.Groups()
	if len(groups) > mostGroups {
		note = fmt.Sprintf("there are %d groups, and only %d were checked; klamm group describe NAME shows a single one", len(groups), mostGroups)
		groups = groups[:mostGroups]
	}
	by = map[string][]lag{}
	for part := range slices.Chunk(groups, groupsAtOne) {
		for name, res := range cl.Admin.FetchManyOffsets(ctx, part...) {
			// An error of the protocol means that the offsets are not visible to this client, or that the group is gone.
			if refused := (*kerr.Error)(nil); res.Err != nil && !errors.As(res.Err, &refused) {
				note = untold
			}
			for _, t := range topics {
				l := lag{Group: name, State: listed[name].State}
				for _, p := range res.Fetched[t.Topic] {
					if p.Err != nil || p.At < 0 {
						continue
					}
					l.Partitions++
					if end, ok := ends[kadm.Partition{Topic: t.Topic, Partition: p.Partition}]; ok {
						l.Lag += max(end.Offset-p.At, 0)
					}
				}
				if l.Partitions > 0 {
					by[t.Topic] = append(by[t.Topic], l)
				}
			}
		}
	}
	for _, list := range by {
		client.Sort(list, func(x, y lag) int { return strings.Compare(x.Group, y.Group) })
	}
	return by, note
}
