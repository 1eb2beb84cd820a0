package recordcmd

import (
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/records"
)

// jobBatchBytes keeps batches small, because each fetch of a worker decompresses the whole batch of its jobs.
const jobBatchBytes = 32 << 10

// SendJobs returns klamm queue send, which is klamm produce for a queue.
func SendJobs(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "send NAME", Short: "Send each line of standard input or of files as a job", Args: app.Exactly("NAME"),
		Example: `  echo 'welcome ada' | klamm queue send emails
  echo 'survey ada' | klamm queue send emails --delay 7d
  echo 'reset ada' | klamm queue send emails --id reset-4711 --ttl 15m
  klamm queue send emails --file customers.csv -f csv`,
	}

	p := producing{app: a, partition: chosen, repartition: true}
	p.addInputFlags(c)
	c.Flags().Lookup("delay").Usage = "run each job after this time, such as 5m"
	c.Flags().Lookup("deliver-at").Usage = "run the jobs at this time"
	c.Flags().Lookup("id").Usage = "id of the only job; a queue with --dedup accepts each id once"
	p.ttl.add(c)
	dry := app.DryRunFlag(c)

	c.RunE = func(c *cobra.Command, args []string) error {
		p.queue, p.topic = args[0], args[0]
		if err := p.check(c); err != nil {
			return err
		}
		if p.delay.isSet() {
			p.topic = queues.DelayTopic(p.queue)
		}
		if err := p.openEncoders(c); err != nil {
			return err
		}

		if *dry {
			return p.dryRun(c, &ProducerFlags{partitioner: "murmur2"})
		}
		return p.run(c, []kgo.Opt{
			kgo.RecordPartitioner(records.KeepPartitions(kgo.StickyKeyPartitioner(nil))),
			kgo.ProducerLinger(0),
			kgo.ProducerBatchMaxBytes(jobBatchBytes),
		})
	}
	return c
}
