package app

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
)

// completeWithin is how long completion may take without --timeout.
const completeWithin = 2 * time.Second

// Completion returns the words that can follow on the command line, for cobra.
type Completion = func(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective)

// Complete returns a Completion that asks the cluster. Errors give no words.
func (a *App) Complete(ask func(ctx context.Context, cl *client.Client) []string) Completion {
	return func(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := a.completionContext()
		defer cancel()
		cl, err := a.Client(ctx, c)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer cl.Close()
		var words []string
		for _, w := range ask(ctx, cl) {
			if strings.HasPrefix(w, begun) && !slices.Contains(args, w) {
				words = append(words, w)
			}
		}
		return words, cobra.ShellCompDirectiveNoFileComp
	}
}

// CompleteTopics completes topic names.
func (a *App) CompleteTopics() Completion { return a.Complete(client.AllTopics) }

// CompleteGroups completes group names.
func (a *App) CompleteGroups() Completion { return a.Complete(groupNames) }

// CompleteTransactions completes transactional ids.
func (a *App) CompleteTransactions() Completion {
	return a.Complete(func(ctx context.Context, cl *client.Client) []string {
		listed, _ := cl.Admin.ListTransactions(ctx, nil, nil) // what is missing is not completed
		return listed.TransactionalIDs()
	})
}

// CompleteOnce limits a completion to the first argument.
func CompleteOnce(f Completion) Completion { return CompleteThen(f, cobra.NoFileCompletions) }

// CompleteThen completes the first argument with first, and all others with rest.
func CompleteThen(first, rest Completion) Completion {
	return func(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return first(c, args, begun)
		}
		return rest(c, args[1:], begun)
	}
}

// CompleteTopicConfigs completes key=value with the configuration keys and current values that the cluster reports for
// a topic, or only the keys.
func (a *App) CompleteTopicConfigs(keysOnly bool) Completion {
	return a.Complete(func(ctx context.Context, cl *client.Client) (words []string) {
		for _, c := range topicConfigs(ctx, cl) {
			if keysOnly {
				words = append(words, c.Key)
			} else {
				words = append(words, c.Key+"="+c.MaybeValue())
			}
		}
		return words
	})
}

// CompleteBrokerConfigs completes the configuration keys of brokers.
func (a *App) CompleteBrokerConfigs() Completion {
	return a.Complete(func(ctx context.Context, cl *client.Client) (words []string) {
		brokers, err := cl.Admin.ListBrokers(ctx)
		if err != nil || len(brokers) == 0 {
			return nil
		}
		res, err := cl.Admin.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
		if err != nil {
			return nil
		}
		for _, r := range res {
			for _, c := range r.Configs {
				words = append(words, c.Key)
			}
		}
		return words
	})
}

// CompleteValues completes a flag that has a fixed set of values.
func CompleteValues(values ...string) Completion {
	return cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
}

func groupNames(ctx context.Context, cl *client.Client) []string {
	groups, err := cl.Admin.ListGroups(ctx)
	if err != nil {
		return nil
	}
	return groups.Groups()
}

// topicConfigs returns the configuration of some topic, for its keys. A cluster without topics has none.
func topicConfigs(ctx context.Context, cl *client.Client) []kadm.Config {
	topics, err := cl.Admin.ListTopicsWithInternal(ctx)
	if err != nil || len(topics) == 0 {
		return nil
	}
	// Prefer a user's topic: the values of internal topics are unusual, also of Klamm's own.
	names := topics.Names()
	chosen := max(0, slices.IndexFunc(names, func(name string) bool { return !strings.HasPrefix(name, "_") }))
	res, err := cl.Admin.DescribeTopicConfigs(ctx, names[chosen])
	if err != nil || len(res) == 0 {
		return nil
	}
	return slices.DeleteFunc(res[0].Configs, func(c kadm.Config) bool { return c.Source == kmsg.ConfigSourceUnknown && c.Key == "" })
}

// CompleteNodes completes broker ids.
func (a *App) CompleteNodes() Completion {
	return a.Complete(func(ctx context.Context, cl *client.Client) (words []string) {
		brokers, err := cl.Admin.ListBrokers(ctx)
		if err != nil {
			return nil
		}
		return humanize.IDTexts(brokers.NodeIDs())
	})
}

// CompleteBrokerSettings completes the keys of brokers for a flag that takes key=value.
func (a *App) CompleteBrokerSettings() Completion {
	keys := a.CompleteBrokerConfigs()
	return func(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		words, directive := keys(c, nil, begun)
		for i := range words {
			words[i] += "="
		}
		return words, directive | cobra.ShellCompDirectiveNoSpace
	}
}
