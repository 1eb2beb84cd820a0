package backup

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/points"
)

// list returns klamm backup list.
func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List the restore points, and the topics that they leave out", Args: app.Exactly(),
		Example: "  klamm backup list\n  klamm backup list --from-store 4L6g3nShT-eMCtK--X86sw -o json",
		Long: `List the restore points, from the oldest on. It also names the topics whose records the newest one leaves out,
and the groups that read them. After a restore, their results need not agree with the other topics.

It needs describe on the cluster, and alter with --from-store.`,
	}
	form := app.OutputFlag(c)
	from := fromStoreFlag(a, c)

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		listing, err := backups.List(ctx, cl, *from)
		if err != nil {
			return err
		}
		note := listing.AddReaders(ctx, cl)

		if len(listing.Points) == 0 && form.Human() {
			a.Say("no restore points in %s", listing.Store)
		} else if err := app.PrintList(a, form, listOf(listing.Points)); err != nil {
			return err
		}

		sayLeftOut(a, listing.Newest(), note)
		if *from == "" {
			sayStatus(ctx, a, cl)
		}
		if f := listing.Unreadable(); f != nil {
			return f
		}
		return nil
	})
	a.Watchable(c)
	return c
}

func sayLeftOut(a *app.App, newest *backups.Point, note string) {
	if newest == nil || len(newest.LeftOutTopics) == 0 {
		return
	}

	a.Say("the newest point leaves out the records of these topics, so a restore does not cover what reads or writes them:")
	for _, t := range newest.LeftOutTopics {
		if len(t.Groups) == 0 {
			a.Say("  %s", t.Name)
			continue
		}
		a.Say("  %s, read by %s %s", t.Name, humanize.Pick(len(t.Groups), "group", "groups"), strings.Join(t.Groups, ", "))
	}

	if note != "" {
		a.Say("%s", note)
	}
	a.Say("%s=true includes a topic, and %s=%s all of them", points.KeyInclude, points.KeyScope, points.ScopeAll)
}

// sayStatus says why the list does not grow.
func sayStatus(ctx context.Context, a *app.App, cl *client.Client) {
	switch status, err := backups.Status(ctx, cl); {
	case err != nil: // the list is right all the same
	case status.Off != "":
		a.Say("the cluster takes no points: %s", status.Off)
	case status.Late != "":
		a.Say("the next point is late: %s", status.Late)
	}
}
