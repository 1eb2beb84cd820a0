// Package queue is klamm queue, which sets up job queues, sends jobs, and gives them to commands.
package queue

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/queues"
)

// Noun returns klamm queue.
func Noun(a *app.App) *cobra.Command {
	send := recordcmd.SendJobs(a)
	send.ValidArgsFunction = app.CompleteOnce(completeQueues(a))

	return app.Noun("queue", "queues", "Create job queues, send jobs, and work on them", `  klamm queue create emails
  echo 'welcome ada' | klamm queue send emails
  klamm queue work emails --parallel 4 -- ./send-email
  klamm queue list`,
		list(a), describe(a), create(a), alter(a), send, schedule(a), work(a), pause(a), resume(a),
		dead(a), retry(a), discard(a), remove(a), restoreQueue(a))
}

func completeQueues(a *app.App) app.Completion {
	return a.Complete(func(ctx context.Context, cl *client.Client) []string {
		names, _ := queues.Names(ctx, cl) // an error gives no words
		return names
	})
}
