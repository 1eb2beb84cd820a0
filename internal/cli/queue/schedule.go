package queue

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/schedules"
	"github.com/klamm/klamm/internal/protocol/recurring"
)

// schedule returns klamm queue schedule.
func schedule(a *app.App) *cobra.Command {
	return app.Noun("schedule", "", "Send a job at the times of a cron expression",
		`  klamm queue schedule add reports nightly --cron '30 2 * * *' --zone Europe/Berlin --value sales
  klamm queue schedule list
  klamm queue schedule remove reports nightly`,
		listSchedules(a), addSchedule(a), removeSchedule(a))
}

func addSchedule(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "add QUEUE NAME", Short: "Add a schedule to a queue", Args: app.Exactly("QUEUE", "NAME"),
		Long: `Send a job to a queue at the times of a cron expression: minute, hour, day, month and weekday, as in a crontab.
A sixth field in front has seconds. After an outage, the schedule runs once for all the times that it has missed.
A time that daylight saving skips or repeats gives one run.

Adding the same schedule again changes nothing. Another one with the same name needs --replace.`,
		Example: `  klamm queue schedule add reports nightly --cron '30 2 * * *' --zone Europe/Berlin --value sales
  echo '{"feed":"news"}' | klamm queue schedule add fetches news --cron '*/15 * * * *' --ttl 15m`,
		ValidArgsFunction: app.CompleteOnce(completeQueues(a)),
	}
	cron := c.Flags().String("cron", "", "when to send the job, such as '30 2 * * MON-FRI' or @hourly")
	zone := c.Flags().String("zone", recurring.DefaultZone, "time zone of the expression, such as Europe/Berlin")
	replace := c.Flags().Bool("replace", false, "replace a schedule with the same name")
	jobFlags := recordcmd.AddJobFlags(a, c)
	dry := app.DryRunFlag(c)

	c.RunE = func(c *cobra.Command, args []string) error {
		queue, name := args[0], args[1]
		if *cron == "" {
			return app.Usage(c, "--cron is missing; '30 2 * * *' is every day at 02:30")
		}

		d := schedules.Definition{Cron: *cron, Zone: *zone}
		if err := schedules.Check(name, d); err != nil { // before anybody types a job
			return app.Usage(c, "%v", err)
		}

		job, err := jobFlags.Read(c, queue, queues.DelayTopic(queue))
		if err != nil {
			return err
		}
		d.Key = job.Key
		d.Value = job.Value
		d.Headers = job.Headers

		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			added, err := schedules.Add(ctx, cl, queue, name, d, schedules.Options{Force: *replace, DryRun: *dry})
			switch {
			case err != nil:
				return err
			case !added.Changed:
				a.Say("queue %s has schedule %s already", queue, name)
			case *replace:
				a.Say("%s schedule %s of queue %s", app.Verb(*dry, "set", "would set"), name, queue)
			default:
				a.Say("%s schedule %s to queue %s", app.Verb(*dry, "added", "would add"), name, queue)
			}

			if c.Flags().Changed("zone") {
				a.Say("its next run is at %s", added.NextRun)
			} else {
				a.Say("its next run is at %s; its times are in UTC, unless you give --zone", added.NextRun)
			}
			return nil
		})
	}
	return c
}

func listSchedules(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list [QUEUE...]", Short: "List schedules with their next run and their last", Args: cobra.ArbitraryArgs,
		Example:           "  klamm queue schedule list\n  klamm queue schedule list reports -o json",
		ValidArgsFunction: completeQueues(a),
	}
	form := app.OutputFlag(c)

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, names []string) (err error) {
		isAll := len(names) == 0
		if isAll {
			if names, err = queues.Names(ctx, cl); err != nil {
				return err
			}
		}

		var all []schedules.Schedule
		var fails []*failure.Error
		for _, name := range names {
			if !isAll {
				if err := queues.Check(ctx, cl, name); err != nil {
					fails = append(fails, failure.From(err))
					continue
				}
			}

			listing, err := schedules.List(ctx, cl, name)
			if err != nil {
				fails = append(fails, failure.From(err))
			}

			all = append(all, listing.Items...)
			for _, problem := range listing.Problems {
				defer a.Say("warning: queue %s: %s", name, problem)
			}
		}

		none := "no schedules; klamm queue schedule add adds one"
		if isAll {
			none = "no schedules in the queues whose settings you may read; klamm queue schedule list QUEUE looks in another"
		}
		return app.PrintFound(a, form, scheduleList(all), fails, none)
	})
	a.Watchable(c)
	return c
}

func scheduleList(all []schedules.Schedule) app.List[schedules.Schedule] {
	return app.List[schedules.Schedule]{
		Items: all,
		ID:    func(s schedules.Schedule) string { return s.Queue + "/" + s.Name },
		Columns: []app.Column[schedules.Schedule]{
			{Name: "queue"},
			{Name: "name"},
			{Name: "cron"},
			{Name: "zone"},
			{Name: "next_run", JSON: "next_run_time"},
			{Name: "last_run", JSON: "last_run_time"},
			{Name: "ttl", JSON: "ttl_ms", Wide: true, Text: ttlText},
			{Name: "key", Wide: true},
			{Name: "value", Wide: true},
		},
	}
}

func ttlText(s schedules.Schedule) string {
	if s.TTLMs == 0 {
		return "-"
	}
	return humanize.Seconds(float64(s.TTLMs) / 1000)
}

func removeSchedule(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "remove QUEUE NAME", Short: "Remove a schedule from a queue", Args: app.Exactly("QUEUE", "NAME"),
		Long: "Remove a schedule, so that it sends no more jobs. Those that it has sent stay in the queue.",
		Example: "  klamm queue schedule remove reports nightly\n" +
			"  klamm queue schedule remove reports nightly --dry-run",
		ValidArgsFunction: app.CompleteOnce(completeQueues(a)),
	}
	ifExists := c.Flags().Bool("if-exists", false, "succeed if there is no such schedule")
	dry := app.DryRunFlag(c)

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		queue, name := args[0], args[1]
		if err := schedules.Remove(ctx, cl, queue, name, schedules.Options{Force: *ifExists, DryRun: *dry}); err != nil {
			return err
		}

		condition := ""
		if *ifExists {
			condition = ", if it had one"
		}
		a.Say("%s schedule %s from queue %s%s", app.Verb(*dry, "removed", "would remove"), name, queue, condition)
		return nil
	})
	return c
}
