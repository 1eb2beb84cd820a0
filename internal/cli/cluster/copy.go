package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/team"
)

// copyCluster returns klamm cluster copy.
func copyCluster(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "copy", Short: "Copy topics without records, settings, ACLs and quotas to another cluster", Args: app.Exactly(),
		Example: `  klamm cluster copy -b old:9092 --to-brokers new:9092 --dry-run
  klamm cluster copy -b old:9092 --to-brokers new:9092
  klamm cluster copy --profile old --to-profile new`,
		Long: `Copy topics without their records, settings made at run time, ACLs and quotas to another cluster. The
command adds what the other cluster lacks, changes what differs, and removes nothing, so you can run it
again until clients switch over.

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
		return both(a, b, c, func(ctx context.Context, from, to end) error {
			p := copying{from: from, to: to, dry: *dry}
			if err := p.run(ctx); err != nil {
				return err
			}
			if same := p.compared - len(p.rows) - len(p.fails); same > 0 {
				a.Say("already the same in both clusters: %s", humanize.Count(same, "item"))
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

// both runs f with clients of two clusters, and refuses if they are the same one.
func both(a, b *app.App, c *cobra.Command, f func(ctx context.Context, from, to end) error) error {
	return a.Run(c, func(ctx context.Context, cl *client.Client) error {
		return b.Run(c, func(ctx context.Context, toCl *client.Client) error {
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
			return f(ctx, end{cl, len(from.Brokers)}, end{toCl, len(to.Brokers)})
		})
	})
}

// copied is a difference between two clusters, and what became of it.
type copied struct {
	Kind   string `json:"kind"` // topic, setting, acl, quota or user
	Name   string `json:"name"`
	Result string `json:"result"` // created, changed or missing; with a dry run, what it would be
	Detail string `json:"detail"`
}

// end is one of the two clusters.
type end struct {
	cl      *client.Client
	brokers int
}

// copying is one run of copy.
type copying struct {
	from, to end
	dry      bool
	compared int // everything that could be copied
	rows     []copied
	fails    []*failure.Error
}

// note adds a row for something that was copied.
func (p *copying) note(kind, name, result string, details ...string) {
	p.rows = append(p.rows, copied{kind, name, result, strings.Join(slices.DeleteFunc(details, func(s string) bool { return s == "" }), "; ")})
}

// fail adds a failure.
func (p *copying) fail(err error, message, format string, args ...any) {
	p.fails = append(p.fails, failure.Refusal(err, message, format, args...))
}

// run copies everything. What cannot be copied does not hold up the rest.
func (p *copying) run(ctx context.Context) error {
	if err := p.topics(ctx); err != nil {
		return err
	}
	p.settings(ctx)
	p.acls(ctx)
	p.quotas(ctx)
	p.users(ctx)
	return nil
}

// topics creates the topics that the other cluster lacks, and updates the others.
func (p *copying) topics(ctx context.Context) error {
	from, err := p.from.cl.Admin.ListTopics(ctx)
	if err != nil {
		return failure.Wrap(err, "could not list the topics")
	}
	to, err := p.to.cl.Admin.ListTopics(ctx)
	if err != nil {
		return failure.Wrap(err, "could not list the topics of the other cluster")
	}
	names := from.Names()
	old := settings.Describe(ctx, p.from.cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: names})
	var both []string
	for _, name := range names {
		if to.Has(name) {
			both = append(both, name)
		}
	}
	now := settings.Describe(ctx, p.to.cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: both})
	for _, name := range names {
		p.compared++
		if f := old[name].Failure("could not read the configuration of topic %s", name); f != nil {
			p.fails = append(p.fails, f)
			continue
		}
		if !to.Has(name) {
			p.create(ctx, from[name], own(old[name], kmsg.ConfigSourceDynamicTopicConfig))
			continue
		}
		if f := now[name].Failure("could not read the configuration of topic %s in the other cluster", name); f != nil {
			p.fails = append(p.fails, f)
			continue
		}
		detail, err := p.grow(ctx, name, len(to[name].Partitions), len(from[name].Partitions))
		if err != nil {
			p.fails = append(p.fails, err)
			continue
		}
		p.change(ctx, "topic", kmsg.ConfigResourceTypeTopic, name, old[name], now[name], kmsg.ConfigSourceDynamicTopicConfig, detail)
	}
	return nil
}

// minISRKey is how many replicas confirm a record.
const minISRKey = "min.insync.replicas"

// own returns the values that are set in one layer of a resource. It leaves out secrets, which brokers do not tell, and keys
// whose values name the brokers of this cluster.
func own(of *settings.Resource, in kmsg.ConfigSource) map[string]string {
	values := map[string]string{}
	for _, r := range of.Rows {
		if r.From() == in && r.Value != nil && !r.Sensitive && !strings.HasSuffix(r.Key, ".replication.throttled.replicas") {
			values[r.Key] = *r.Value
		}
	}
	return values
}

// without calls try with values until the other cluster refuses none of them, and returns the keys that it does not support: a
// release of Kafka has keys that another one has not.
func without(values map[string]string, try func() (message string, err error)) (left, message string, err error) {
	var refused []string
	for {
		message, err = try()
		key := settings.RefusedKey(message)
		if _, ours := values[key]; err == nil || !ours {
			break
		}
		refused = append(refused, key+"="+values[key])
		delete(values, key)
	}
	if len(refused) > 0 {
		left = "without " + strings.Join(refused, ", ") + ", which the other cluster does not support"
	}
	return left, message, err
}

// create creates a topic.
func (p *copying) create(ctx context.Context, t kadm.TopicDetail, values map[string]string) {
	replicas := min(t.Partitions.NumReplicas(), p.to.brokers)
	if p.from.brokers == 1 {
		replicas = -1 // there was no choice, so the other cluster has one
	}
	left, message, err := without(values, func() (string, error) {
		spec := topics.Spec{Partitions: int32(len(t.Partitions)), Replicas: int16(replicas), Configs: map[string]*string{}}
		for k, v := range values {
			spec.Configs[k] = &v
		}
		req := spec.Request(t.Topic)
		req.TimeoutMillis, req.ValidateOnly = 15_000, p.dry
		resp, err := req.RequestWith(ctx, p.to.cl)
		if err != nil || len(resp.Topics) == 0 {
			return "", err
		}
		if n := int(resp.Topics[0].ReplicationFactor); n > 0 {
			replicas = n
		}
		return client.Deref(resp.Topics[0].ErrorMessage), kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	})
	if err != nil {
		p.fail(err, message, "could not create topic %s in the other cluster", t.Topic)
		return
	}
	detail := humanize.Count(len(t.Partitions), "partition")
	if replicas > 0 {
		detail += fmt.Sprintf(", replication factor %d", replicas)
	}
	if old := t.Partitions.NumReplicas(); old > replicas && replicas > 0 {
		detail += fmt.Sprintf(" instead of %d, as there are no more brokers", old)
	}
	p.note("topic", t.Topic, "created", detail, pairs(values), left)
}

// pairs formats values, sorted by key.
func pairs(values map[string]string) string {
	list := client.Map(slices.Sorted(maps.Keys(values)), func(k string) string { return k + "=" + values[k] })
	return strings.Join(list, " ")
}

// grow adds the partitions that a topic lacks, and says so.
func (p *copying) grow(ctx context.Context, name string, has, wants int) (string, *failure.Error) {
	switch {
	case has == wants:
		return "", nil
	case has > wants:
		return "", &failure.Error{
			Code: failure.CodeExists, What: fmt.Sprintf("topic %s has %s in the other cluster instead of %d", name, humanize.Count(has, "partition"), wants),
			Why: "partitions cannot be removed, and records would be in other partitions than before", Try: "delete the topic there if it is not in use yet, and run the command again",
		}
	}
	update := p.to.cl.Admin.UpdatePartitions
	if p.dry {
		update = p.to.cl.Admin.ValidateUpdatePartitions
	}
	res, err := update(ctx, wants, name)
	if err := cmp.Or(err, res[name].Err); err != nil {
		return "", failure.Refusal(err, res[name].ErrMessage, "could not add partitions to topic %s in the other cluster", name)
	}
	return fmt.Sprintf("partitions %d -> %d", has, wants), nil
}

// change sets what differs in one layer of a resource. detail says what else has changed.
func (p *copying) change(ctx context.Context, kind string, of kmsg.ConfigResourceType, name string, old, now *settings.Resource, in kmsg.ConfigSource, detail string) {
	values, there := own(old, in), own(now, in)
	if of == kmsg.ConfigResourceTypeBroker && values[minISRKey] == "1" {
		delete(values, minISRKey) // Kafka 4 writes its default there, which would weaken topics of a cluster with a better one
	}
	maps.DeleteFunc(values, func(k, v string) bool { has, ok := there[k]; return ok && has == v })
	left, message, err := without(values, func() (string, error) {
		var changes []settings.Change
		for _, k := range slices.Sorted(maps.Keys(values)) {
			changes = append(changes, settings.Change{Key: k, Op: kmsg.IncrementalAlterConfigOpSet, Value: kmsg.StringPtr(values[k])})
		}
		if len(changes) == 0 {
			return "", nil
		}
		o := settings.Alter(ctx, p.to.cl, of, []string{name}, changes, p.dry)[0]
		return o.Message, o.Err
	})
	title := cmp.Or(name, "all brokers")
	switch {
	case err != nil:
		p.fail(err, message, "could not change the configuration of %s in the other cluster", title)
	case detail != "" || len(values) > 0:
		p.note(kind, title, "changed", detail, pairs(values), left)
	}
}

// settings copies what was set at run time for all brokers.
func (p *copying) settings(ctx context.Context) {
	q := settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: []string{""}}
	old, now := settings.Describe(ctx, p.from.cl, q)[""], settings.Describe(ctx, p.to.cl, q)[""]
	p.compared++
	for _, f := range []*failure.Error{old.Failure("could not read the configuration of all brokers"), now.Failure("could not read the configuration of all brokers in the other cluster")} {
		if f != nil {
			p.fails = append(p.fails, f)
			return
		}
	}
	p.change(ctx, "setting", kmsg.ConfigResourceTypeBroker, "", old, now, kmsg.ConfigSourceDynamicDefaultBrokerConfig, "")
}

// acls copies ACLs.
func (p *copying) acls(ctx context.Context) {
	old, err := acls.Find(ctx, p.from.cl, acls.Any())
	if errors.Is(err, kerr.SecurityDisabled) || err == nil && len(old) == 0 {
		return
	}
	if err != nil {
		p.fail(err, "", "could not list the ACLs")
		return
	}
	p.compared += len(old)
	now, err := acls.Find(ctx, p.to.cl, acls.Any())
	missing := slices.DeleteFunc(old, func(e acl.Entry) bool { return slices.Contains(now, e) })
	if err == nil && len(missing) > 0 && !p.dry {
		err = acls.Create(ctx, p.to.cl, missing)
	}
	if err != nil {
		f := failure.Wrap(err, "could not copy %s", humanize.Count(len(missing), "ACL"))
		if errors.Is(err, kerr.SecurityDisabled) {
			f.Try = "set authorizer.class.name and super.users on the nodes of the other cluster, restart them, and run the command again"
		}
		p.compared -= len(missing) - 1 // one failure stands for all of them
		p.fails = append(p.fails, f)
		return
	}
	for _, e := range missing {
		p.note("acl", acls.Sentence(e), "created")
	}
}

// quotas copies quotas.
func (p *copying) quotas(ctx context.Context) {
	old, err := p.from.cl.Admin.DescribeClientQuotas(ctx, false, nil)
	if errors.Is(err, kerr.UnsupportedVersion) { // before Kafka 2.6
		return
	}
	if err != nil {
		p.fail(err, "", "could not list the quotas")
		return
	}
	now, err := p.to.cl.Admin.DescribeClientQuotas(ctx, false, nil)
	if err != nil {
		p.fail(err, "", "could not list the quotas of the other cluster")
		return
	}
	there := map[string]map[string]float64{}
	for _, q := range now {
		there[humanize.QuotaEntity(q.Entity)] = limits(q)
	}
	for _, q := range old {
		p.compared++
		name, entry, said := humanize.QuotaEntity(q.Entity), kadm.AlterClientQuotaEntry{Entity: q.Entity}, []string(nil)
		for _, v := range q.Values {
			if v.Key == team.KeyFull { // it describes the records of this cluster, which are not copied
				continue
			}
			if has, ok := there[name][v.Key]; !ok || has != v.Value {
				entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: v.Key, Value: v.Value})
				said = append(said, v.Key+"="+strconv.FormatFloat(v.Value, 'f', -1, 64))
			}
		}
		if len(entry.Ops) == 0 {
			continue
		}
		alter := p.to.cl.Admin.AlterClientQuotas
		if p.dry {
			alter = p.to.cl.Admin.ValidateAlterClientQuotas
		}
		res, err := alter(ctx, []kadm.AlterClientQuotaEntry{entry})
		message := ""
		if err == nil && len(res) > 0 {
			err, message = res[0].Err, res[0].ErrMessage
		}
		if err != nil {
			p.fail(err, message, "could not set the quotas of %s in the other cluster", name)
			continue
		}
		result := "created"
		if there[name] != nil {
			result = "changed"
		}
		p.note("quota", name, result, strings.Join(said, " "))
	}
}

// limits returns the values of a quota by key.
func limits(q kadm.DescribedClientQuota) map[string]float64 {
	values := map[string]float64{}
	for _, v := range q.Values {
		values[v.Key] = v.Value
	}
	return values
}

// users names the users who cannot log in to the other cluster.
func (p *copying) users(ctx context.Context) {
	old, err := p.from.cl.Admin.DescribeUserSCRAMs(ctx)
	if errors.Is(err, kerr.UnsupportedVersion) || err == nil && len(old) == 0 { // before Kafka 2.7
		return
	}
	if err != nil {
		p.fail(err, "", "could not list the users")
		return
	}
	now, err := p.to.cl.Admin.DescribeUserSCRAMs(ctx)
	if err != nil {
		p.fail(err, "", "could not list the users of the other cluster")
		return
	}
	for _, u := range old.Sorted() {
		p.compared++
		if _, ok := now[u.User]; !ok {
			p.note("user", u.User, "missing", "klamm user add "+humanize.Quote(u.User)+", or klamm config users for all")
		}
	}
}
