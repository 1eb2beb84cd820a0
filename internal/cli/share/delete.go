package share

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/group"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/shares"
)

// remove returns klamm share delete.
func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete NAME...", Short: "Delete share groups, and which records they have finished", Args: app.AtLeast("NAME"),
		Example: "  klamm share delete resize                   # asks for confirmation\n  klamm share delete resize --confirm resize\n  klamm share delete resize --dry-run",
	}
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = a.CompleteGroups()
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteGroups())
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, names []string) error {
		pages, fails := shares.Describe(ctx, cl, names)
		var doomed []group.Doomed
		for _, p := range pages {
			if len(p.Members) > 0 {
				fails = append(fails, p.Busy("deleted"))
				continue
			}
			doomed = append(doomed, group.Doomed{
				Summary:  groups.Summary{Group: p.Group, Type: shares.Type},
				Contents: humanize.Count(len(p.Offsets), "partition") + ", lag " + countText(p.Lag),
			})
		}
		return group.Delete(ctx, a, cl, harm, doomed, fails)
	})
	return c
}

// forget returns klamm share forget.
func forget(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "forget NAME TOPIC...", Short: "Make a share group forget which records of some topics it has finished",
		Long:    "Make a share group forget which records of some topics it has finished. When it reads them again, it\nbegins where share.auto.offset.reset says. The group must have no members.",
		Args:    app.AtLeast("NAME", "TOPIC"),
		Example: "  klamm share forget resize images            # asks for confirmation\n  klamm share forget resize images videos -y\n  klamm share forget resize images --dry-run",
	}
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = app.CompleteThen(a.CompleteGroups(), a.CompleteTopics())
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteGroups())
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		pages, fails := shares.Describe(ctx, cl, args[:1])
		if len(pages) == 0 {
			return fails[0]
		}
		p := pages[0]
		if len(p.Members) > 0 {
			return p.Busy("changed")
		}
		var topics []string
		for _, topic := range args[1:] {
			n := 0
			for _, o := range p.Offsets {
				if o.Topic == topic {
					n++
				}
			}
			if n == 0 {
				fails = append(fails, &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("share group %s has not read topic %s", p.Group, topic), Try: "klamm share describe " + humanize.Quote(p.Group)})
				continue
			}
			topics = append(topics, topic)
			a.Say("%s forget what share group %s has finished in topic %s (%s)", harm.Will(), p.Group, topic, humanize.Count(n, "partition"))
		}
		if *harm.DryRun || len(topics) == 0 {
			return app.Partly(a, len(topics), fails)
		}
		if err := harm.Ask(a, p.Group, "forget this"); err != nil {
			return err
		}
		results, err := cl.Admin.DeleteShareGroupOffsets(ctx, p.Group, topics...)
		if err != nil {
			return failure.Wrap(err, "could not change share group %s", p.Group)
		}
		done := 0
		for _, topic := range topics {
			if err, ok := results.Lookup(topic); err != nil || !ok {
				fails = append(fails, failure.Wrap(err, "share group %s could not forget topic %s", p.Group, topic))
				continue
			}
			done++
			a.Say("share group %s has forgotten topic %s", p.Group, topic)
		}
		return app.Partly(a, done, fails)
	})
	return c
}
