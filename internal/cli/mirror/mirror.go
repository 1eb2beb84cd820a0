// Package mirror is klamm mirror, which copies another cluster with its offsets.
package mirror

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
)

// Noun returns klamm mirror. serve is the command that runs the service.
func Noun(a *app.App, serve *cobra.Command) *cobra.Command {
	return app.Noun("mirror", "mirrors", "Copy another cluster with its offsets, to move from it or to keep a standby",
		`  klamm mirror create old --config old.properties
  klamm mirror describe old
  klamm mirror promote old orders
  klamm mirror reverse old orders`,
		list(a), describe(a), create(a), alter(a), pause(a), resume(a),
		promote(a), failover(a), reverse(a), resync(a), remove(a), serve)
}

// storeFunc is what a command does with the cluster's mirrors.
type storeFunc func(ctx context.Context, store *mirrors.Store) error

func (f storeFunc) withClient(ctx context.Context, cl *client.Client) error {
	store := mirrors.Open(cl)
	defer store.Close()
	return f(ctx, store)
}

// run runs f within --timeout.
func run(a *app.App, c *cobra.Command, f storeFunc) error { return a.Run(c, f.withClient) }

// runLong runs f, which waits for the service or for the user, with no time limit unless --timeout was given.
func runLong(a *app.App, c *cobra.Command, f storeFunc) error { return a.RunLong(c, f.withClient) }

// completeNames completes the names of mirrors.
func completeNames(a *app.App) app.Completion {
	return completeFrom(a, func(d *mirrors.Description) []string { return []string{d.Name} })
}

// completeNameAndTopics completes a mirror, and then its topics.
func completeNameAndTopics(a *app.App) app.Completion {
	return func(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return completeNames(a)(c, args, begun)
		}

		topics := func(d *mirrors.Description) []string {
			if d.Name != args[0] {
				return nil
			}
			return client.Map(d.Topics, topicName)
		}
		return completeFrom(a, topics)(c, args[1:], begun)
	}
}

func completeFrom(a *app.App, wordsOf func(*mirrors.Description) []string) app.Completion {
	return a.Complete(func(ctx context.Context, cl *client.Client) (words []string) {
		store := mirrors.Open(cl)
		defer store.Close()

		all, _ := store.List(ctx) // what is missing is not completed
		for _, d := range all {
			words = append(words, wordsOf(d)...)
		}
		return words
	})
}

// confirm asks before a command does harm to a mirror. deed completes "Type NAME to ...".
func confirm(a *app.App, c *cobra.Command, harm *app.Harm, mirror, deed string) error {
	err := harm.Ask(a, mirror, deed)
	if err == nil {
		return nil
	}

	f := failure.From(err)
	f.What = "nothing was changed"
	f.Why = strings.Replace(f.Why, "deleting", c.CommandPath(), 1)
	return f
}

func topicName(t mirrors.TopicDescription) string { return t.Name }
