package share

import (
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/shares"
)

// redrive returns klamm share redrive.
func redrive(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "redrive NAME", Short: "Give a share group its dead letters again", Args: app.Exactly("NAME"),
		Long: "Give a share group its dead letters again: the records that it rejected, or that were delivered too\noften. Each is written to the end of the topic and partition that it came from, where other groups get\n" +
			"it again, too. If the dead letter has no copy of the record, it is read from there. That includes\n" +
			"a group without a dead letter topic, for as long as the topic has the record.\n\n" +
			"The command remembers its position as the committed offsets of group klamm-redrive-NAME, so that the\n" +
			"next run only takes newer dead letters. A run that is interrupted can write some records twice.",
		Example: "  klamm share redrive resize --dry-run\n  klamm share redrive resize\n  klamm share redrive resize --to images-retry    # a topic that only this group reads\n  klamm share redrive resize --from dlq.images --all",
	}
	var o shares.RedriveOptions
	f := c.Flags()
	f.StringVar(&o.From, "from", "", "dead letter topic, instead of the one that the group is configured to use")
	f.StringVar(&o.To, "to", "", "write all records to this topic")
	f.BoolVar(&o.All, "all", false, "also take dead letters that earlier runs have taken")
	dry := app.DryRunFlag(c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteGroups())
	_ = c.RegisterFlagCompletionFunc("from", a.CompleteTopics())
	_ = c.RegisterFlagCompletionFunc("to", a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		ctx := c.Context()
		cl, err := a.Client(ctx, c, records.FixedPartitioner())
		if err != nil {
			return err
		}
		defer cl.Close()
		o.DryRun, o.Note = *dry, a.Say
		done, err := shares.Redrive(ctx, cl, args[0], o)
		switch {
		case err != nil:
			return err
		case *dry:
			a.Say("would redrive %s of share group %s from %s", humanize.Count(done.Found, "dead letter"), args[0], done.From)
			return nil
		case done.Gone > 0:
			a.Say("%s no longer exist, because the topic does not keep them so long", humanize.Count(done.Gone, "record"))
		}
		a.Say("gave share group %s %s again", args[0], humanize.Count(done.Written, "record"))
		return nil
	}
	return c
}
