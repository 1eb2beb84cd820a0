package recordcmd

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// delayFlags holds --delay and --deliver-at.
type delayFlags struct {
	delay, deliverAt string
	header           kgo.RecordHeader // has no key if neither is set
}

func newDelayFlags(c *cobra.Command) *delayFlags {
	d := &delayFlags{}
	c.Flags().StringVar(&d.delay, "delay", "", "deliver each record after this time, such as 5m; TOPIC must be a delay topic")
	c.Flags().StringVar(&d.deliverAt, "deliver-at", "", "deliver the records at this time; TOPIC must be a delay topic")
	return d
}

// check parses the flags.
func (d *delayFlags) check(c *cobra.Command, topic string, now time.Time) error {
	for _, name := range []string{"delay", "deliver-at"} {
		if flag := c.Flag(name); flag.Changed && flag.Value.String() == "" {
			return app.Usage(c, "--%s is empty; give it a value, or leave it out to deliver at once", name)
		}
	}

	switch {
	case d.delay == "" && d.deliverAt == "":
		return nil
	case d.delay != "" && d.deliverAt != "":
		return app.Usage(c, "--delay and --deliver-at cannot be combined")
	case topic == "":
		return app.Usage(c, "--delay and --deliver-at need TOPIC")
	case d.deliverAt != "":
		at, err := humanize.ParseTime(d.deliverAt, now)
		if err != nil {
			return app.Usage(c, "--deliver-at %s: %s", d.deliverAt, err)
		}
		if at.Before(now) {
			return app.Usage(c, "--deliver-at %s: %s has passed; --delay takes a time from now",
				d.deliverAt, humanize.Time(at.UnixMilli()))
		}

		d.header = kgo.RecordHeader{Key: delay.HeaderDeliverAt, Value: strconv.AppendInt(nil, at.UnixMilli(), 10)}
		return nil
	}

	wait, err := humanize.ParseDuration(d.delay)
	if err != nil || wait < 0 {
		return app.Usage(c, "--delay %s: expected a duration such as 30s, 5m or 2d", d.delay)
	}

	d.header = kgo.RecordHeader{Key: delay.HeaderDelay, Value: strconv.AppendInt(nil, wait.Milliseconds(), 10)}
	return nil
}

func (d *delayFlags) isSet() bool { return d.header.Key != "" }

// checkTopic refuses a topic that would ignore the header, and deliver the records at once.
func (d *delayFlags) checkTopic(ctx context.Context, cl *client.Client, topic string) error {
	if !d.isSet() {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()

	_, err := delays.Describe(ctx, cl, topic)
	return err
}

// apply replaces the schedule that a record has from the input.
func (d *delayFlags) apply(r *kgo.Record) {
	if d.isSet() {
		r.Headers = slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { return delay.IsHeader(h.Key) })
		r.Headers = append(r.Headers, d.header)
	}
}
