package recordcmd

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/kafka/release"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// ttlFlag holds --ttl. The zero value is for a command without it.
type ttlFlag struct {
	text   string
	millis int64 // 0 if it is not set
}

func (f *ttlFlag) add(c *cobra.Command) {
	c.Flags().StringVar(&f.text, "ttl", "", "give up each job that has not begun this long after it was sent or due, such as 15m")
}

// check parses the flag.
func (f *ttlFlag) check(c *cobra.Command) error {
	if !c.Flags().Changed("ttl") {
		return nil
	}

	ttl, err := humanize.ParseDuration(f.text)
	f.millis = ttl.Milliseconds()
	if err != nil || f.millis < 1 || f.millis > queue.MaxTTL {
		return app.Usage(c, "--ttl %s: expected a duration from 1ms to 100 years, such as 30s, 15m or 2d", f.text)
	}
	return nil
}

// checkCluster refuses a cluster in which a leader may ignore the header, and run a job that has expired.
func (f *ttlFlag) checkCluster(ctx context.Context, cl *client.Client) error {
	if f.millis == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()

	if err := release.Require08(ctx, cl); err != nil {
		return failure.Wrap(err, "cannot send jobs with --ttl")
	}
	return nil
}

// apply replaces the time to live that a record has from the input.
func (f *ttlFlag) apply(r *kgo.Record) {
	if f.millis == 0 {
		return
	}

	r.Headers = slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool {
		return strings.EqualFold(h.Key, queue.HeaderTTL) || strings.EqualFold(h.Key, queue.HeaderMessageTTL)
	})
	r.Headers = append(r.Headers, kgo.RecordHeader{Key: queue.HeaderTTL, Value: strconv.AppendInt(nil, f.millis, 10)})
}
