package debug

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
)

// apiVersions returns klamm debug api-versions.
func apiVersions(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "api-versions", Short: "Show the API versions that each broker supports", Args: app.Exactly(),
		Example: "  klamm debug api-versions\n  klamm debug api-versions --diff              # only differences from this client\n  klamm debug api-versions --node 1 -o json",
	}
	form := app.OutputFlag(c)
	diff := c.Flags().Bool("diff", false, "show only APIs whose newest version differs from this client's")
	node := c.Flags().Int32("node", -1, "id of a single broker (default: all brokers)")
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		answers, err := cl.Admin.ApiVersions(ctx)
		if err != nil {
			return failure.Wrap(err, "could not ask the brokers for their API versions")
		}
		var rows []health.API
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
			rows = append(rows, slices.DeleteFunc(health.APIs(b.NodeID, b.Raw()), func(r health.API) bool {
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
		return cmp.Or(app.PrintList(a, form, app.List[health.API]{
			Items: rows,
			ID:    func(r health.API) string { return r.Name },
			Columns: []app.Column[health.API]{
				{Name: "node_id"}, {Name: "key"}, {Name: "name"},
				{Name: "min", Text: func(r health.API) string { return versionText(r.Min) }},
				{Name: "max", Text: func(r health.API) string { return versionText(r.Max) }},
				{Name: "client_max", Wide: !*diff, Text: func(r health.API) string { return versionText(r.ClientMax) }},
				{Name: "used", Wide: !*diff, Text: func(r health.API) string { return versionText(r.Used) }},
			},
		}), app.Partly(a, asked, fails))
	})
	return c
}

// versionText returns a version, or a dash for none.
func versionText(v int16) string { return humanize.Offset(int64(v)) }
