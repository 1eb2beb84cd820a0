package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/protocol/copying"
)

// otherCluster is how messages name the second cluster.
const otherCluster = "the other cluster"

// copyCluster returns klamm cluster copy.
func copyCluster(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "copy", Short: "Copy topics without records, settings, ACLs and quotas to another cluster", Args: app.Exactly(),
		Example: `  klamm cluster copy -b old:9092 --to-brokers new:9092 --dry-run
  klamm cluster copy -b old:9092 --to-brokers new:9092
  klamm cluster copy --profile old --to-profile new`,
		Long: `Copy topics without their records, settings made at run time, ACLs and quotas to another cluster. The
command adds what the other cluster lacks, changes what differs, and removes nothing, so you can run it
again until clients switch over. It copies the settings of groups too, but not their offsets.

Brokers never reveal the passwords of users. The command names the users that the other cluster lacks;
klamm config users copies them.`,
	}
	form := app.OutputFlag(c)
	other := otherFlags(c)
	dry := app.DryRunFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		b, err := other(a)
		if err != nil {
			return err
		}
		return both(limited(a), limited(b), c, func(ctx context.Context, from, to *client.Client) error {
			var p copyRun
			if err := p.run(ctx, from, to, *dry); err != nil {
				return err
			}

			if p.same > 0 {
				a.Say("already the same in both clusters: %s", humanize.Count(p.same, "item"))
			}
			for _, f := range p.refusedGroups {
				a.Say("warning: %v", f)
			}
			if names := p.appendTimes(); len(names) > 0 {
				a.Say(appendTimeWarning, humanize.List(names))
			}
			return app.PrintFound(a, form, app.List[copied]{
				Items:   p.rows,
				ID:      func(r copied) string { return r.Name },
				Columns: []app.Column[copied]{{Name: "kind"}, {Name: "name"}, {Name: "result"}, {Name: "detail"}},
			}, p.fails, "nothing to copy")
		})
	}
	return c
}

// otherFlags adds the flags that name another cluster, and returns a function that connects to it.
func otherFlags(c *cobra.Command) func(*app.App) (*app.App, error) {
	brokers := c.Flags().String("to-brokers", "", "brokers of the other cluster, as host:port,...")
	profile := c.Flags().String("to-profile", "", "profile of the other cluster")
	return func(a *app.App) (*app.App, error) {
		if *brokers == "" && *profile == "" {
			return nil, app.Usage(c, "name the other cluster with --to-brokers or --to-profile")
		}
		return a.Other(*brokers, *profile), nil
	}
}

// runner runs a function with a client of one cluster.
type runner func(*cobra.Command, func(context.Context, *client.Client) error) error

// limited returns a runner that gives up after --timeout.
func limited(a *app.App) runner {
	return func(c *cobra.Command, f func(context.Context, *client.Client) error) error { return a.Run(c, f) }
}

// both runs f with clients of two clusters, and refuses if they are the same one.
func both(here, there runner, c *cobra.Command, f func(ctx context.Context, from, to *client.Client) error) error {
	return here(c, func(ctx context.Context, cl *client.Client) error {
		return there(c, func(ctx context.Context, toCl *client.Client) error {
			from, err := cl.Admin.BrokerMetadata(ctx)
			if err != nil {
				return failure.Wrap(err, "could not describe the cluster")
			}
			to, err := toCl.Admin.BrokerMetadata(ctx)
			if err != nil {
				return failure.Wrap(err, "could not describe the other cluster")
			}
			if from.Cluster == to.Cluster && from.Cluster != "" {
				return &failure.Error{Code: failure.CodeUsage, What: "both addresses belong to the same cluster, " + from.Cluster, Try: "name another one with --to-brokers or --to-profile"}
			}
			return f(ctx, cl, toCl)
		})
	})
}

// copied is a difference between two clusters, and what became of it.
type copied struct {
	Kind   string `json:"kind"` // topic, setting, group, acl, quota or user
	Name   string `json:"name"`
	Result string `json:"result"` // created, changed or missing; with a dry run, what it would be
	Detail string `json:"detail"`
}

// copyRun is one run of copy.
type copyRun struct {
	from, to *reconcile.State
	same     int // what both clusters have already
	rows     []copied
	fails    []*failure.Error
	// refusedGroups say why the settings of groups were left out.
	refusedGroups []*failure.Error
}

// run copies everything. What cannot be copied does not hold up the rest.
func (p *copyRun) run(ctx context.Context, from, to *client.Client, dry bool) error {
	all := func(string) bool { return true }
	scope := reconcile.Everything()
	scope.Topics = func(name string) bool { return !copying.IsLocal(name) }

	p.from = reconcile.Read(ctx, from, scope)
	if u := p.from.Failed(reconcile.KindTopic); u != nil {
		return u.Failure("")
	}

	p.to = reconcile.Read(ctx, to, reconcile.Scope{
		Topics:     reconcile.Named(slices.Collect(maps.Keys(p.from.Topics))),
		GroupNames: slices.Collect(maps.Keys(p.from.Groups)),
		Brokers:    true,
		ACLs:       len(p.from.ACLs) > 0,
		Quotas:     len(p.from.Quotas) > 0,
		Users:      len(p.from.Users) > 0,
	})
	if u := p.to.Failed(reconcile.KindTopic); u != nil {
		return u.Failure(otherCluster)
	}

	want := p.from.For(p.to)
	changes := reconcile.Compare(want, p.to, nil)
	p.same = 1 + len(want.Topics) + len(want.Groups) + len(want.ACLs) + len(want.Quotas) + len(want.Users) - len(changes)
	p.failForUnread()

	var refusedACLs []error
	for _, r := range reconcile.Apply(ctx, to, changes, reconcile.Options{DryRun: dry, Optional: all}) {
		switch {
		case r.Err == nil:
			p.note(r)
		case r.Kind == reconcile.KindACL:
			refusedACLs = append(refusedACLs, r.Err)
		default:
			p.fail(r.Kind, r.Err, r.Failure(otherCluster))
		}
	}
	if len(refusedACLs) > 0 {
		p.failForACLs(refusedACLs[0], len(refusedACLs))
	}
	return nil
}

// fail adds a failure. If a cluster refuses a group's settings, that is only a warning: a script that copies the rest may
// run without rights on groups, or against a cluster whose groups have no such settings.
func (p *copyRun) fail(kind reconcile.Kind, err error, f *failure.Error) {
	refusal, ok := errors.AsType[*kerr.Error](err)
	if kind == reconcile.KindGroup && ok && !refusal.Retriable {
		p.refusedGroups = append(p.refusedGroups, f)
		return
	}

	p.fails = append(p.fails, f)
}

// failForUnread adds the failures for what could not be read, which does not count as the same.
func (p *copyRun) failForUnread() {
	for _, u := range p.from.Unread {
		if !u.Absent() {
			p.fail(u.Kind, u.Err, u.Failure(""))
		}
	}

	if p.from.Failed(reconcile.KindBrokers) != nil || p.to.Failed(reconcile.KindBrokers) != nil {
		p.same--
	}
	items := map[reconcile.Kind]int{
		reconcile.KindTopic: 1,
		reconcile.KindGroup: 1,
		reconcile.KindACL:   len(p.from.ACLs),
		reconcile.KindQuota: len(p.from.Quotas),
		reconcile.KindUser:  len(p.from.Users),
	}

	for _, u := range p.to.Unread {
		p.same -= items[u.Kind]
		if u.Kind == reconcile.KindACL {
			p.failForACLs(u.Err, len(p.from.ACLs))
		} else {
			p.fail(u.Kind, u.Err, u.Failure(otherCluster))
		}
	}
}

// failForACLs adds one failure for a number of ACLs.
func (p *copyRun) failForACLs(err error, count int) {
	f := failure.Wrap(err, "could not copy %s", humanize.Count(count, "ACL"))
	if errors.Is(err, kerr.SecurityDisabled) {
		f.Try = "set authorizer.class.name and super.users on the nodes of the other cluster, restart them, and run the command again"
	}
	p.fails = append(p.fails, f)
}

// note adds the row for a change that was made.
func (p *copyRun) note(r reconcile.Result) {
	var details []string
	switch {
	case r.Kind == reconcile.KindUser:
		details = append(details, "klamm user add "+humanize.Quote(r.Name)+", or klamm config users for all")
	case r.Kind == reconcile.KindTopic && r.Action == reconcile.Create:
		details = append(details, p.shape(r))
	case r.Partitions != r.OldPartitions:
		details = append(details, fmt.Sprintf("partitions %d -> %d", r.OldPartitions, r.Partitions))
	case r.Kind != reconcile.KindACL && len(r.Set) == 0: // it lacks only keys that it does not support
		p.same++
		return
	}

	if len(r.Set) > 0 {
		details = append(details, r.Set.String())
	}
	if len(r.Refused) > 0 {
		pairs := client.Map(r.Refused.Keys(), func(key string) string { return key + "=" + r.Refused[key] })
		details = append(details, "without "+strings.Join(pairs, ", ")+", which the other cluster does not support")
	}
	p.rows = append(p.rows, copied{
		Kind:   string(r.Kind),
		Name:   r.Name,
		Result: string(r.Action),
		Detail: strings.Join(details, "; "),
	})
}

// shape describes the partitions and replicas of a new topic.
func (p *copyRun) shape(r reconcile.Result) string {
	shape := humanize.Count(r.Partitions, "partition")
	if r.Replicas <= 0 {
		return shape
	}

	shape += fmt.Sprintf(", replication factor %d", r.Replicas)
	if old := p.from.Topics[r.Name].Replicas; old > r.Replicas {
		shape += fmt.Sprintf(" instead of %d, as there are no more brokers", old)
	}
	return shape
}

const appendTimeWarning = `warning: message.timestamp.type is LogAppendTime in %s, so MirrorMaker and klamm topic replay give each record the time of its copy
try: klamm mirror, which keeps the times; or set CreateTime in the other cluster until the records are copied`

// appendTimes returns the topics whose records would get new timestamps when a producer copies them.
func (p *copyRun) appendTimes() (names []string) {
	const key, appendTime = "message.timestamp.type", "LogAppendTime"
	for _, name := range slices.Sorted(maps.Keys(p.from.Topics)) {
		here, _ := p.from.Effective(name, key)
		there, _ := p.to.Effective(name, key)
		if here == appendTime || there == appendTime {
			names = append(names, name)
		}
	}
	return names
}
