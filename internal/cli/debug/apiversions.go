package debug

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// API is a request type that a broker or this client supports.
type API struct {
	NodeID    int32  `json:"node_id"`
	Key       int16  `json:"key"`
	Name      string `json:"name"`
	Min       int16  `json:"min_version"` // -1 if the broker does not support it
	Max       int16  `json:"max_version"` // -1 if the broker does not support it
	ClientMax int16  `json:"client_max_version"`
	Used      int16  `json:"used_version"` // the newest that both support; -1 if there is none
}

// apiVersions returns klamm debug api-versions.
func apiVersions(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "api-versions", Short: "Show the API versions that each broker supports", Args: app.Exactly(),
		Example: "  klamm debug api-versions\n  klamm debug api-versions --diff              # only differences from this client\n  klamm debug api-versions --node 1 -o json",
	}
	form := app.OutputFlag(c)
	diff := c.Flags().Bool("diff", false, "show only APIs whose newest version differs from this client's")
	node := c.Flags().Int32("node", -1, "id of a single broker (default: all brokers)")
	c.RunE = func(c *cobra.Command, _ []string) error {
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			answers, err := cl.Admin.ApiVersions(ctx)
			if err != nil {
				return failure.Wrap(err, "could not ask the brokers for their API versions")
			}
			var rows []API
			var fails []*failure.Error
			asked := 0
			for _, b := range answers.Sorted() {
				if *node >= 0 && b.NodeID != *node {
					continue
				}
				if b.Err != nil {
					fails = append(fails, failure.Wrap(b.Err, "could not read the API versions of broker %d", b.NodeID))
					continue
				}
				asked++
				rows = append(rows, slices.DeleteFunc(APIs(b.NodeID, b.Raw()), func(r API) bool {
					return *diff && r.Max == r.ClientMax || !*diff && r.Max < 0
				})...)
			}
			if asked == 0 && len(fails) == 0 {
				return failure.NotFound("broker", fmt.Sprint(*node), "klamm node list")
			}
			if len(rows) == 0 && form.Human() && len(fails) == 0 {
				a.Say("no differences between this client and %s", humanize.Count(asked, "broker"))
				return nil
			}
			return cmp.Or(app.PrintList(a, form, app.List[API]{
				Items: rows,
				ID:    func(r API) string { return r.Name },
				Columns: []app.Column[API]{
					{Name: "node_id"}, {Name: "key"}, {Name: "name"},
					{Name: "min", Text: func(r API) string { return versionText(r.Min) }},
					{Name: "max", Text: func(r API) string { return versionText(r.Max) }},
					{Name: "client_max", Wide: !*diff, Text: func(r API) string { return versionText(r.ClientMax) }},
					{Name: "used", Wide: !*diff, Text: func(r API) string { return versionText(r.Used) }},
				},
			}), app.Partly(a, asked, fails))
		})
	}
	return c
}

// versionText returns a version, or a dash for none.
func versionText(v int16) string { return humanize.Offset(int64(v)) }

// APIs returns the request types that clients send and that the broker or this client supports, sorted by key.
func APIs(node int32, res *kmsg.ApiVersionsResponse) []API {
	var rows []API
	seen := map[int16]bool{}
	for _, k := range res.ApiKeys {
		r := API{NodeID: node, Key: k.ApiKey, Name: apiName(k.ApiKey), Min: k.MinVersion, Max: k.MaxVersion, ClientMax: clientMax(k.ApiKey), Used: -1}
		if used := min(r.Max, r.ClientMax); used >= r.Min {
			r.Used = used
		}
		seen[k.ApiKey] = true
		rows = append(rows, r)
	}
	for key := int16(0); key <= kmsg.MaxKey; key++ {
		if highest := clientMax(key); highest >= 0 && !seen[key] && clientUses(key) {
			rows = append(rows, API{NodeID: node, Key: key, Name: apiName(key), Min: -1, Max: -1, ClientMax: highest, Used: -1})
		}
	}
	client.Sort(rows, func(x, y API) int { return int(x.Key) - int(y.Key) })
	return rows
}

// apiName returns the name of an API, or its number if this client does not know it.
func apiName(key int16) string {
	if n := kmsg.NameForKey(key); n != "" && n != "Unknown" {
		return n
	}
	return fmt.Sprintf("API %d", key)
}

// clientMax returns the newest version that this client supports, or -1.
func clientMax(key int16) int16 {
	r := kmsg.RequestForKey(key)
	if r == nil {
		return -1
	}
	return r.MaxVersion()
}

// clientUses reports whether clients use an API. Brokers use the others among themselves.
func clientUses(key int16) bool {
	switch kmsg.Key(key) {
	case kmsg.LeaderAndISR, kmsg.StopReplica, kmsg.UpdateMetadata, kmsg.ControlledShutdown, kmsg.Vote, kmsg.BeginQuorumEpoch, kmsg.EndQuorumEpoch,
		kmsg.AlterPartition, kmsg.Envelope, kmsg.FetchSnapshot, kmsg.BrokerRegistration, kmsg.BrokerHeartbeat, kmsg.AllocateProducerIDs, kmsg.ControllerRegistration, kmsg.AssignReplicasToDirs, kmsg.UpdateRaftVoter:
		return false
	}
	return true
}
