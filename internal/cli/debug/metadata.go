package debug

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// clusterPage is the metadata of a cluster as clients receive it.
type clusterPage struct {
	ClusterID  string       `json:"cluster_id"`
	Controller int32        `json:"controller"`
	Brokers    []brokerLine `json:"brokers"`
	Topics     []topicLine  `json:"topics"`
}

// brokerLine is a broker with its advertised address.
type brokerLine struct {
	NodeID int32   `json:"node_id"`
	Host   string  `json:"host"`
	Port   int32   `json:"port"`
	Rack   *string `json:"rack"`
}

// topicLine is a topic.
type topicLine struct {
	Name       string          `json:"name"`
	TopicID    string          `json:"topic_id"`
	Internal   bool            `json:"internal"`
	Error      string          `json:"error,omitempty"`
	Partitions []partitionLine `json:"partitions"`
}

// partitionLine is a partition.
type partitionLine struct {
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader"`
	LeaderEpoch int32   `json:"leader_epoch"`
	Replicas    []int32 `json:"replicas"`
	ISR         []int32 `json:"isr"`
	Offline     []int32 `json:"offline_replicas"`
	Error       string  `json:"error,omitempty"`
}

// metadata returns klamm debug metadata.
func metadata(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "metadata [TOPIC...]", Short: "Show the cluster metadata that clients receive", Args: cobra.ArbitraryArgs,
		Example: "  klamm debug metadata\n  klamm debug metadata orders\n  klamm debug metadata -o json",
	}
	form := app.OutputFlag(c)
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, topics []string) error {
		md, err := cl.Admin.Metadata(ctx, topics...)
		if err != nil {
			return failure.Wrap(err, "could not read the metadata")
		}
		var fails []*failure.Error
		for _, n := range topics {
			if t, ok := md.Topics[n]; !ok || errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
				delete(md.Topics, n)
				fails = append(fails, client.MissingTopic(ctx, cl, n))
			}
		}
		if len(topics) > 0 && len(fails) == len(topics) {
			return app.Partly(a, 0, fails)
		}
		p := newClusterPage(md)
		return cmp.Or(app.PrintPages(a, form, 1, app.List[clusterPage]{
			Items: []clusterPage{p},
			Columns: []app.Column[clusterPage]{
				{Name: "cluster_id"}, {Name: "controller"},
				{Name: "brokers", Text: func(p clusterPage) string { return fmt.Sprint(len(p.Brokers)) }},
				{Name: "topics", Text: func(p clusterPage) string { return fmt.Sprint(len(p.Topics)) }},
			},
		}, func(w io.Writer, p clusterPage) { p.print(w) }), app.Partly(a, len(topics)-len(fails), fails))
	})
	return c
}

// newClusterPage returns the page for metadata.
func newClusterPage(md kadm.Metadata) clusterPage {
	p := clusterPage{ClusterID: md.Cluster, Controller: md.Controller, Brokers: []brokerLine{}, Topics: []topicLine{}}
	for _, b := range md.Brokers {
		p.Brokers = append(p.Brokers, brokerLine{b.NodeID, b.Host, b.Port, b.Rack})
	}
	for _, t := range md.Topics.Sorted() {
		l := topicLine{Name: t.Topic, TopicID: base64.RawURLEncoding.EncodeToString(t.ID[:]), Internal: t.IsInternal, Error: errorName(t.Err), Partitions: []partitionLine{}}
		for _, d := range t.Partitions.Sorted() {
			l.Partitions = append(l.Partitions, partitionLine{d.Partition, d.Leader, d.LeaderEpoch, append([]int32{}, d.Replicas...), append([]int32{}, d.ISR...), append([]int32{}, d.OfflineReplicas...), errorName(d.Err)})
		}
		p.Topics = append(p.Topics, l)
	}
	return p
}

// errorName returns the protocol's name of an error, or "".
func errorName(err error) string {
	if err == nil {
		return ""
	}
	var k *kerr.Error
	if errors.As(err, &k) {
		return k.Message
	}
	return err.Error()
}

// print writes the page for people.
func (p *clusterPage) print(w io.Writer) {
	fmt.Fprintf(w, "cluster %s   controller %d\n\n", humanize.OrDash(p.ClusterID), p.Controller)
	_ = app.PrintTable(w, false, p.Brokers, []app.Column[brokerLine]{
		{Name: "node", JSON: "node_id"}, {Name: "advertised", Text: func(b brokerLine) string { return fmt.Sprintf("%s:%d", b.Host, b.Port) }}, {Name: "rack"},
	})
	// row is a partition with its topic.
	type row struct {
		Topic string `json:"topic"`
		ID    string `json:"id"`
		partitionLine
	}
	var rows []row
	for _, t := range p.Topics {
		if len(t.Partitions) == 0 {
			rows = append(rows, row{t.Name, t.TopicID, partitionLine{Partition: -1, Leader: -1, LeaderEpoch: -1, Error: t.Error}})
		}
		for _, l := range t.Partitions {
			rows = append(rows, row{t.Name, t.TopicID, l})
		}
	}
	if len(rows) == 0 {
		return
	}
	fmt.Fprintln(w)
	_ = app.PrintTable(w, false, rows, []app.Column[row]{
		{Name: "topic"}, {Name: "id"}, {Name: "partition"}, {Name: "leader"}, {Name: "epoch", JSON: "leader_epoch"},
		{Name: "replicas"}, {Name: "isr"}, {Name: "offline", JSON: "offline_replicas"}, {Name: "error"},
	})
}
