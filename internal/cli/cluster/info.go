package cluster

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/features"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
)

// infoPage is the output of info.
type infoPage struct {
	ClusterID       string  `json:"cluster_id"`
	Controller      int32   `json:"controller"` // -1 if there is none
	Brokers         []int32 `json:"brokers"`
	Fenced          []int32 `json:"fenced_brokers"`
	Version         string  `json:"version"`          // Klamm, or Kafka and a version that fits the APIs
	MetadataVersion string  `json:"metadata_version"` // empty if unknown
	Topics          int     `json:"topics"`
	InternalTopics  int     `json:"internal_topics"`
	Partitions      int     `json:"partitions"`
	Bytes           *int64  `json:"bytes"` // of all replicas; null if unknown

	// UnraisedFeatures are Klamm's own features that klamm cluster upgrade would raise.
	UnraisedFeatures []string `json:"unraised_features"`
}

// info returns klamm cluster info.
func info(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "info", Short: "Show the id, version and size of the cluster", Args: app.Exactly(),
		Example: "  klamm cluster info\n  klamm cluster info -o json",
	}
	form := app.OutputFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		return app.RunWith(a, c, health.Describe, true, func(ctx context.Context, cl *client.Client, s *health.Cluster) error {
			p := infoPage{ClusterID: s.ID, Controller: s.Controller, Brokers: s.Active(), Fenced: append([]int32{}, s.Fenced()...)}
			for _, t := range s.Topics {
				if t.IsInternal {
					p.InternalTopics++
				} else {
					p.Topics++
				}
				p.Partitions += len(t.Partitions)
			}
			p.Version, p.MetadataVersion = health.CommonVersion(health.Versions(ctx, cl, p.Brokers))
			levels, _ := features.Describe(ctx, cl) // like the version, they may be unknown
			p.UnraisedFeatures = features.Unraised(levels)
			if dirs := health.LogDirs(ctx, cl); len(dirs) > 0 {
				n := int64(0)
				dirs.Each(func(d kadm.DescribedLogDir) { n += d.Size() })
				p.Bytes = &n
			}
			return app.PrintPages(a, form, 1, app.List[infoPage]{
				Items: []infoPage{p},
				Columns: []app.Column[infoPage]{
					{Name: "cluster_id"}, {Name: "controller"},
					{Name: "brokers", Text: func(p infoPage) string { return fmt.Sprint(len(p.Brokers)) }},
					{Name: "version"}, {Name: "topics"}, {Name: "partitions"},
				},
			}, func(w io.Writer, p infoPage) { p.print(w) })
		})
	}
	a.Watchable(c)
	return c
}

// print writes the page for people.
func (p *infoPage) print(w io.Writer) {
	t := app.NewTable(w)
	t.Row("Cluster", humanize.OrDash(p.ClusterID))
	brokers := fmt.Sprintf("%d (%s)", len(p.Brokers), humanize.IDs(p.Brokers))
	if len(p.Fenced) > 0 {
		brokers += fmt.Sprintf(" and %d fenced (%s)", len(p.Fenced), humanize.IDs(p.Fenced))
	}
	t.Row("Brokers", brokers)
	if p.Controller >= 0 {
		t.Row("Controller", fmt.Sprint(p.Controller))
	} else {
		t.Row("Controller", "none")
	}
	t.Row("Version", humanize.OrDash(p.Version))
	t.Row("Metadata version", humanize.OrDash(p.MetadataVersion))
	if len(p.UnraisedFeatures) > 0 {
		t.Row("Not raised", strings.Join(p.UnraisedFeatures, ", ")+"; klamm cluster upgrade raises the feature levels")
	}
	topics := fmt.Sprint(p.Topics)
	if p.InternalTopics > 0 {
		topics += fmt.Sprintf(" and %d internal", p.InternalTopics)
	}
	t.Row("Topics", topics)
	t.Row("Partitions", fmt.Sprint(p.Partitions))
	if p.Bytes != nil {
		t.Row("Bytes", humanize.Bytes(*p.Bytes)+" in all replicas")
	}
	_ = t.Flush()
	fmt.Fprintln(w, "\nMore: klamm cluster health   klamm node list   klamm topic list")
}

// clusterID is the output of id.
type clusterID struct {
	ClusterID string `json:"cluster_id"`
}

// id returns klamm cluster id.
func id(a *app.App) *cobra.Command {
	c := &cobra.Command{Use: "id", Short: "Print the id of the cluster", Args: app.Exactly(), Example: "  klamm cluster id"}
	form := app.OutputFlag(c)
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		meta, err := cl.Admin.BrokerMetadata(ctx)
		if err != nil {
			return failure.Wrap(err, "could not read the cluster id")
		}
		if meta.Cluster == "" {
			return &failure.Error{Code: failure.CodeNotHere, Class: failure.CodeNotFound, What: "this cluster has no id", Why: "Kafka has cluster ids since version 0.10.1"}
		}
		return app.PrintPages(a, form, 1, app.List[clusterID]{
			Items:   []clusterID{{meta.Cluster}},
			Columns: []app.Column[clusterID]{{Name: "cluster_id"}},
		}, func(w io.Writer, c clusterID) { fmt.Fprintln(w, c.ClusterID) })
	})
	return c
}
