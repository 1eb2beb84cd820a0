// Package explain is klamm explain, which says in a sentence why a partition, a group or a transaction does not move, and what to do.
package explain

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/group"
	"github.com/klamm/klamm/internal/cli/partition"
	"github.com/klamm/klamm/internal/cli/share"
	"github.com/klamm/klamm/internal/cli/txn"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// The states of what was examined.
const (
	moving  = "ok"      // nothing holds it up
	waiting = "waiting" // it waits for something that ends by itself
	stuck   = "stuck"   // somebody has to do something
)

// cause is one reason why something does not move, or that it does.
type cause struct {
	Kind  string `json:"kind"` // partition, group or txn
	Name  string `json:"name"`
	State string `json:"state"` // ok, waiting or stuck
	Why   string `json:"why"`
	Try   string `json:"try"` // a command or a sentence, or empty
}

// kinds are the words that say what a name means.
var kinds = []string{"partition", "group", "txn"}

// Command returns klamm explain.
func Command(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "explain [partition|group|txn] NAME", Short: "Say why a partition, a group or a transaction does not move, and what to do",
		Long: "Say why a partition, a group or a transaction does not move, and what to do: who holds up the readers of\ncommitted records, which member reads nothing, who holds the records of a share group, which task nobody runs,\nwhich replica lags, why there is no leader.\n\n" +
			"NAME is a topic, a partition such as orders:3, a group of any type or a transactional id. Without the word before it,\nwhatever has that name is explained. The exit code is 6 if something is stuck.",
		Example: "  klamm explain orders:3\n  klamm explain group billing\n  klamm explain txn payments-1\n  klamm explain orders -o json",
	}
	form := app.OutputFlag(c)
	c.Args = func(c *cobra.Command, args []string) error {
		switch {
		case len(args) == 0:
			return app.Usage(c, "NAME is missing")
		case len(args) > 2:
			return app.Usage(c, "unexpected argument %q", args[2])
		case len(args) == 2 && !slices.Contains(kinds, args[0]):
			return app.Usage(c, "%s is not a kind of thing; it must be partition, group or txn", args[0])
		}
		return nil
	}
	c.ValidArgsFunction = complete(a)
	c.RunE = func(c *cobra.Command, args []string) error {
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			e := &explainer{a: a, c: c, cl: cl}
			kind, name := "", args[len(args)-1]
			if len(args) == 2 {
				kind = args[0]
			}
			if err := e.explain(ctx, kind, name); err != nil {
				return err
			}
			if err := app.PrintPages(a, form, 0, app.List[cause]{
				Items: e.causes, ID: func(k cause) string { return k.Name },
				Columns: []app.Column[cause]{{Name: "kind"}, {Name: "name"}, {Name: "state"}, {Name: "why"}, {Name: "try"}},
			}, printCause); err != nil {
				return err
			}
			if slices.ContainsFunc(e.causes, func(k cause) bool { return k.State == stuck }) {
				return app.Said(app.ExitUnhealthy)
			}
			return nil
		})
	}
	a.Watchable(c)
	return c
}

// complete completes the kind, and names of that kind.
func complete(a *app.App) app.Completion {
	return func(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		of := map[string]app.Completion{"partition": a.CompleteTopics(), "group": a.CompleteGroups(), "txn": a.CompleteTransactions()}
		if len(args) == 1 && of[args[0]] != nil {
			return of[args[0]](c, nil, begun)
		}
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		words, directive := a.CompleteTopics()(c, nil, begun)
		for _, k := range kinds {
			if strings.HasPrefix(k, begun) {
				words = append(words, k)
			}
		}
		return words, directive
	}
}

// printCause prints a cause for people.
func printCause(w io.Writer, k cause) {
	fmt.Fprintf(w, "%s %s\n  %s\n", k.Kind, k.Name, k.Why)
	if k.Try != "" {
		fmt.Fprintf(w, "  try: %s\n", k.Try)
	}
}

// explainer finds causes.
type explainer struct {
	a      *app.App
	c      *cobra.Command
	cl     *client.Client
	causes []cause
}

// explain explains everything with a name, or only what is of one kind.
func (e *explainer) explain(ctx context.Context, kind, name string) error {
	var missing, refused error
	found := false
	for _, of := range []struct {
		kind    string
		explain func(context.Context, string) error
	}{{"partition", e.partitions}, {"group", e.group}, {"txn", e.transaction}} {
		if kind != "" && kind != of.kind {
			continue
		}
		err := of.explain(ctx, name)
		switch {
		case err == nil:
			found = true
		case kind == "" && failure.From(err).Code == failure.CodeNotFound:
			if missing == nil || strings.HasPrefix(failure.From(err).Try, "did you mean") {
				missing = err
			}
		case refused == nil: // Apache Kafka does not know its groups before somebody uses the first one
			refused = err
		}
	}
	if found {
		return nil
	}
	if refused != nil {
		return refused
	}
	f := failure.From(missing)
	f.What = fmt.Sprintf("there is no topic, partition, group or transactional id %s", name)
	return f
}

// add adds the causes that make something stand still, or fine if there are none.
func (e *explainer) add(kind, name string, found []cause, fine string) {
	if len(found) == 0 {
		found = []cause{{State: moving, Why: fine}}
	}
	for _, k := range found {
		k.Kind, k.Name = kind, name
		e.causes = append(e.causes, k)
	}
}

// partitions explains one partition, or all partitions of a topic.
func (e *explainer) partitions(ctx context.Context, name string) error {
	topics, err := e.cl.Admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return failure.Wrap(err, "could not list the partitions")
	}
	text := name
	if topic, index, ok := cutLast(name, "-"); ok && !topics.Has(name) && topics.Has(topic) && index != "" && strings.Trim(index, "0123456789") == "" {
		text = topic + ":" + index // as logs and directories name it
	}
	want, err := partition.Parse(e.c, []string{text})
	if err != nil {
		return err
	}
	list, fails := partition.Find(ctx, e.a, e.cl, topics, want)
	if len(fails) > 0 {
		return fails[0]
	}
	facts, err := e.look(ctx, list)
	if err != nil {
		return err
	}
	fine := 0
	for _, p := range facts {
		if found := p.causes(); len(found) > 0 || len(facts) == 1 {
			e.add("partition", p.name(), found, p.fine())
		} else {
			fine++
		}
	}
	if fine > 0 {
		e.add("partition", name, nil, fmt.Sprintf("%d of %s have a leader, all replicas in sync, and no open transaction.", fine, humanize.Count(len(facts), "partition")))
	}
	return nil
}

// cutLast cuts a text at the last separator.
func cutLast(s, sep string) (before, after string, ok bool) {
	i := strings.LastIndex(s, sep)
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+len(sep):], true
}

// group explains a group, and the partitions that hold it up.
func (e *explainer) group(ctx context.Context, name string) error {
	pages, fails := group.SurveyTimes(ctx, e.a, e.cl, []string{name})
	topics, err := e.cl.Admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return failure.Wrap(err, "could not list the partitions")
	}
	if len(fails) > 0 {
		if shared, _ := share.Survey(ctx, e.cl, []string{name}); len(shared) > 0 {
			return e.shareGroup(ctx, shared[0], topics)
		}
		return fails[0]
	}
	var behind []kadm.PartitionDetail
	for _, o := range pages[0].Offsets {
		if p, ok := topics[o.Topic].Partitions[o.Partition]; ok && (o.Lag != 0 || p.Leader < 0) {
			behind = append(behind, p)
		}
	}
	facts, err := e.look(ctx, behind)
	if err != nil {
		return err
	}
	found, held := groupCauses(pages[0], facts)
	found = append(streamsCauses(pages[0], topics), found...)
	e.add("group", name, found, groupFine(pages[0]))
	for _, p := range held {
		e.add("partition", p.name(), p.causes(), p.fine())
	}
	return nil
}

// transaction explains a transactional id, and the partitions that its end waits for.
func (e *explainer) transaction(ctx context.Context, id string) error {
	d := txn.Describe(ctx, e.cl, []string{id})[id]
	switch {
	case errors.Is(d.Err, kerr.TransactionalIDNotFound):
		return failure.NotFound("transactional id", id, "klamm txn list")
	case d.Err != nil:
		return failure.Wrap(d.Err, "could not describe transactional id %s", id)
	}
	var list []kadm.PartitionDetail
	if d.State != txn.Ongoing && txn.IsOpen(d.State) {
		topics, err := e.cl.Admin.ListTopicsWithInternal(ctx)
		if err != nil {
			return failure.Wrap(err, "could not list the partitions")
		}
		for _, t := range d.Topics.Sorted() {
			for _, i := range t.Partitions {
				if p, ok := topics[t.Topic].Partitions[i]; ok && p.Leader < 0 {
					list = append(list, p)
				}
			}
		}
	}
	k := transactionCause(d, list, e.a.Time())
	e.add("txn", id, []cause{k}, "")
	facts, err := e.look(ctx, list)
	if err != nil {
		return err
	}
	for _, p := range facts {
		e.add("partition", p.name(), p.causes(), p.fine())
	}
	return nil
}
