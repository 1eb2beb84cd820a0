package applications

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/groups"
)

func TestATopologyHasAsMuchAsTheBrokerKnows(t *testing.T) {
	shop := Application{
		Description:    groups.Description{Group: "shop"},
		InternalTopics: []Topic{{Topic: "shop-totals-changelog", Kind: "changelog"}},
	}
	var group kmsg.StreamsGroupDescribeResponseGroup
	check := func(want string) {
		t.Helper()
		top := newTopology(shop, &group)
		var parts []string
		for _, e := range top.Edges {
			parts = append(parts, top.Nodes[e.From].Name+">"+top.Nodes[e.To].Name)
		}
		for _, n := range top.Nodes {
			if n.Kind == KindStore {
				parts = append(parts, fmt.Sprintf("%s[%s]=%s", n.Name, n.Subtopology, n.Changelog))
			}
		}
		if got := strings.Join(parts, " "); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	check("totals[]=shop-totals-changelog")

	group.Topology = &kmsg.StreamsGroupDescribeResponseGroupTopology{Subtopologies: []kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
		{SubtopologyID: "0", SourceTopics: []string{"orders"}, RepartitionSinkTopics: []string{"keyed"}},
		{
			SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "keyed"}},
			StateChangelogTopics: []kmsg.TopicInfo{{Topic: "shop-totals-changelog"}},
		},
	}}
	check("orders>0 0>keyed keyed>1 1>totals totals[1]=shop-totals-changelog")

	group.TopologyDescription = &kmsg.StreamsGroupDescribeResponseGroupTopologyDescription{
		Subtopologies: []kmsg.TopologyDescriptionSubtopology{{SubtopologyID: "0", Nodes: []kmsg.TopologyDescriptionNode{
			{Name: "read", SourceTopics: []string{"orders"}, Successors: []string{"sum"}},
			{Name: "sum", Stores: []string{"totals"}, SinkTopic: new("sums")},
		}}},
	}
	check("orders>read read>sum sum>totals sum>sums totals[0]=shop-totals-changelog")
}
