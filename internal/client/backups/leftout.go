package backups

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// LeftOutTopic is a topic whose records a point lacks on purpose.
type LeftOutTopic struct {
	Name string `json:"name"`
	// Groups have offsets in it, so a restore does not bring back all their input. They are sorted.
	Groups []string `json:"groups"`
}

// AddReaders fills in the groups of the newest point's left-out topics. If some may be missing, note says why.
func (l *Listing) AddReaders(ctx context.Context, cl *client.Client) (note string) {
	newest := l.Newest()
	if newest == nil || len(newest.LeftOutTopics) == 0 {
		return ""
	}

	var readers map[string][]string
	if l.Cluster == "" {
		readers, note = currentReaders(ctx, cl, newest.LeftOutTopics)
	} else {
		readers, note = storedReaders(ctx, cl, l.Cluster)
	}

	for i := range newest.LeftOutTopics {
		t := &newest.LeftOutTopics[i]
		slices.Sort(readers[t.Name])
		t.Groups = append(t.Groups, slices.Compact(readers[t.Name])...)
	}
	return note
}

// currentReaders returns the groups and share groups of the client's own cluster, by topic.
func currentReaders(ctx context.Context, cl *client.Client, leftOut []LeftOutTopic) (map[string][]string, string) {
	asked := client.Map(leftOut, func(t LeftOutTopic) kadm.TopicDetail { return kadm.TopicDetail{Topic: t.Name} })
	lags, note := topics.Readers(ctx, cl, asked, nil)

	readers := map[string][]string{}
	for topic, groups := range lags {
		readers[topic] = client.Map(groups, func(g topics.GroupLag) string { return g.Group })
	}

	listed, err := cl.Admin.ListGroupsByType(ctx, []string{"share"})
	var described kadm.DescribedShareGroupsOffsets
	if len(listed) > 0 {
		described, err = cl.Admin.DescribeShareGroupOffsets(ctx, listed.Groups()...)
	}
	if err != nil {
		note = "some share groups may be missing: " + err.Error()
	}

	for name, group := range described {
		for topic := range group.Offsets {
			readers[topic] = append(readers[topic], name)
		}
	}
	return readers, note
}

// storedReaders returns the groups in a cluster's snapshots, by topic.
func storedReaders(ctx context.Context, cl *client.Client, cluster string) (map[string][]string, string) {
	const missing = "some groups may be missing: "
	catalog, err := tiers.Catalog(ctx, cl, tiering.CatalogQuery{Cluster: cluster})
	if err != nil {
		return nil, missing + err.Error()
	}

	readers := map[string][]string{}
	for _, shard := range catalog.Contents.Shards {
		found, err := tiers.Catalog(ctx, cl, tiering.CatalogQuery{Cluster: catalog.Contents.Cluster.ID, Shard: shard})
		if err != nil {
			return readers, missing + err.Error()
		}
		for _, p := range client.Deref(found.Offsets).Positions {
			readers[p.Topic] = append(readers[p.Topic], p.Group)
		}
	}
	return readers, ""
}
