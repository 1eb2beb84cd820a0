package mirror

import (
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/mirrors"
)

var (
	promotion = step{
		Step: mirrors.Promote, noun: "promotion", did: "promoted", none: "no topic to promote",
		undo: "--cancel",
	}
	cancellation = step{
		Step: mirrors.CancelPromotion, noun: "cancellation", did: "cancelled the promotion of",
		none: "no topic is being promoted",
	}
	failingOver = step{
		Step: mirrors.Failover, noun: "failover", did: "failed over", none: "no topic to fail over",
		warning: "What is not copied yet will be missing, and open transactions will be aborted",
	}
	reversal = step{
		Step: mirrors.Reverse, noun: "reversal", did: "reversed", none: "no topic to reverse; promote them first",
	}
	resynchronization = step{
		Step: mirrors.Resync, noun: "resync", did: "began to copy again",
		none:    "no topic has stopped; name the topics to copy again",
		warning: "The copies will be deleted, and copied again",
		after: "Klamm keeps the old records for a day; to get them back under another name: " +
			"klamm topic restore TOPIC --as NAME",
	}
)

func promote(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "promote NAME [TOPIC...]", Short: "Make a mirror's topics writable, once nothing is missing",
		Long: `Make topics writable, by default all of the mirror's. Move the consumers first, and then stop the source's
producers. The promotion waits until the source has no open transaction, has had no new record for five seconds, and
everything is copied. Producers may connect here meanwhile: they get an error that they retry.

The promotion continues if you interrupt the command. --cancel takes back one that has not finished.`,
		Example: `  klamm mirror promote old orders payments
  klamm mirror promote old --timeout 10m
  klamm mirror promote old --cancel`,
	}
	cancel := c.Flags().Bool("cancel", false, "take back a promotion that has not finished")

	return attachStep(a, c, func() step {
		if *cancel {
			return cancellation
		}
		return promotion
	})
}

func failover(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "failover NAME [TOPIC...]", Short: "Make a mirror's topics writable at once, because the source is lost",
		Long: `Make topics writable at once, by default all of the mirror's. Records that are not copied yet will be missing.
Transactions that are open here are aborted, and listed, because other partitions may have committed them. If the
source still works, use klamm mirror promote, which loses nothing.

A standby returns to its last cut instead. What transactions have written since moves to side topics, which are listed.
The source's topics become read-only as soon as the mirror reaches them. --plain keeps all records, as a plain mirror does.`,
		Example: "  klamm mirror failover old --dry-run\n  klamm mirror failover old orders --confirm old",
	}
	plain := c.Flags().Bool("plain", false, "do not return to a standby's cut, so that exactly-once jobs may count twice")

	return attachStep(a, c, func() step {
		chosen := failingOver
		if *plain {
			chosen.Step = mirrors.PlainFailover
			chosen.plain = true
		}
		return chosen
	})
}

func reverse(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "reverse NAME [TOPIC...]", Short: "Copy promoted topics back to the other cluster",
		Long: `Keep the other cluster's topics up to date after a promotion, by default all that are promoted. Nobody else may
write to them there. To go back, promote the reversed topics.`,
		Example: "  klamm mirror reverse old\n  klamm mirror reverse old orders",
	}
	return attachStep(a, c, func() step { return reversal })
}

func resync(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "resync NAME [TOPIC...]", Short: "Delete the copies of topics, and copy them again",
		Long: `Delete the copies of topics, and copy them again. --stopped takes all that have stopped because the source lost or
changed records, and all that reverse has refused. The copy of a reversed topic is in the other cluster.

Klamm keeps a deleted topic for a day, and klamm topic restore brings it back. Apache Kafka does not.`,
		Example: "  klamm mirror resync old --stopped --dry-run\n  klamm mirror resync old orders --confirm old",
	}
	stopped := c.Flags().Bool("stopped", false, "take all topics that have stopped")
	attachStep(a, c, func() step { return resynchronization })

	// A script's empty list of topics must not delete copies, which may have the only records that are left.
	c.Args = cobra.MatchAll(c.Args, func(c *cobra.Command, args []string) error {
		switch isNamed := len(args) > 1; {
		case isNamed && *stopped:
			return app.Usage(c, "--stopped cannot be combined with topics")
		case !isNamed && !*stopped:
			return app.Usage(c, "TOPIC is missing; name the topics, or add --stopped for all that have stopped")
		}
		return nil
	})
	return c
}
