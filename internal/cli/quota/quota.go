// Package quota is klamm quota, which shows and changes the quotas of clients.
package quota

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// Noun returns klamm quota.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("quota", "quotas", "Limit what clients may use", `  klamm quota list
  klamm quota set --user alice --produce 10MB
  klamm quota set --client-id-default --consume 50MB
  klamm quota clear --user alice`,
		list(a), set(a), clearing(a))
}

// everybodyElse is how output names the default for all that have no quota of their own.
const everybodyElse = "<default>"

// limits are the flags that set quotas, with Kafka's keys and what they mean.
var limits = []struct{ flag, key, help string }{
	{"produce", "producer_byte_rate", "bytes that may be produced per second, such as 10MB"},
	{"consume", "consumer_byte_rate", "bytes that may be consumed per second, such as 10MB"},
	{"request-time", "request_percentage", "time that requests may take, in percent of one processor"},
	{"partitions", "controller_mutation_rate", "partitions that may be created and deleted per second"},
	{"connections", "connection_creation_rate", "connections that an address may open per second"},
}

// quota is what one entity may use.
type quota struct {
	User        string   `json:"user"`      // empty if it is for all users
	ClientID    string   `json:"client_id"` // empty if it is for all client ids
	IP          string   `json:"ip"`        // empty if it is not for addresses
	Produce     *float64 `json:"producer_byte_rate"`
	Consume     *float64 `json:"consumer_byte_rate"`
	RequestTime *float64 `json:"request_percentage"`
	Partitions  *float64 `json:"controller_mutation_rate"`
	Connections *float64 `json:"connection_creation_rate"`
}

// newQuota returns what a cluster has described.
func newQuota(d kadm.DescribedClientQuota) (q quota) {
	for _, e := range d.Entity {
		*map[string]*string{"user": &q.User, "client-id": &q.ClientID, "ip": &q.IP}[e.Type] = text(e)
	}
	for _, v := range d.Values {
		for i, to := range []**float64{&q.Produce, &q.Consume, &q.RequestTime, &q.Partitions, &q.Connections} {
			if limits[i].key == v.Key {
				*to = &v.Value
			}
		}
	}
	return q
}

// text returns the name of a user, client id or address.
func text(e kadm.ClientQuotaEntityComponent) string {
	if e.Name == nil {
		return everybodyElse
	}
	return *e.Name
}

// entityFlags adds the flags that name an entity, and returns a function that reads them.
func entityFlags(c *cobra.Command) func() (kadm.ClientQuotaEntity, error) {
	type part struct {
		kind     string
		name     *string
		standard *bool
	}
	var parts []part
	for _, p := range [][2]string{{"user", "user"}, {"client-id", "client id"}, {"ip", "IP address"}} {
		parts = append(parts, part{p[0], c.Flags().String(p[0], "", "the "+p[1]), c.Flags().Bool(p[0]+"-default", false, "each "+p[1]+" that has no quota of its own")})
		_ = c.RegisterFlagCompletionFunc(p[0], cobra.NoFileCompletions)
	}
	return func() (e kadm.ClientQuotaEntity, err error) {
		for _, p := range parts {
			switch {
			case *p.name != "" && *p.standard:
				return nil, app.Usage(c, "--%s and --%s-default exclude each other", p.kind, p.kind)
			case *p.name != "":
				e = append(e, kadm.ClientQuotaEntityComponent{Type: p.kind, Name: p.name})
			case *p.standard:
				e = append(e, kadm.ClientQuotaEntityComponent{Type: p.kind})
			}
		}
		if len(e) > 1 && e[len(e)-1].Type == "ip" {
			return nil, app.Usage(c, "an address has quotas of its own; name it without a user or client id")
		}
		return e, nil
	}
}

// named is entityFlags for commands that need an entity.
func named(c *cobra.Command, entity func() (kadm.ClientQuotaEntity, error)) (kadm.ClientQuotaEntity, error) {
	e, err := entity()
	if err == nil && len(e) == 0 {
		err = app.Usage(c, "say whose quota it is, such as --user alice or --client-id-default")
	}
	return e, err
}

// find returns the quotas of an entity. Without strict, more specific ones belong to them.
func find(ctx context.Context, cl *client.Client, e kadm.ClientQuotaEntity, strict bool) (kadm.DescribedClientQuotas, error) {
	var want []kadm.DescribeClientQuotaComponent
	for _, c := range e {
		w := kadm.DescribeClientQuotaComponent{Type: c.Type, MatchName: c.Name, MatchType: kmsg.QuotasMatchTypeExact}
		if c.Name == nil {
			w.MatchType = kmsg.QuotasMatchTypeDefault
		}
		want = append(want, w)
	}
	found, err := cl.Admin.DescribeClientQuotas(ctx, strict, want)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the quotas")
	}
	return found, nil
}

// list returns klamm quota list.
func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List quotas", Args: app.Exactly(),
		Long: "List quotas. The most specific one applies to a client: that of its user and client id together, then that of\nits user, then that of its client id. A name comes before the default.",
		Example: `  klamm quota list
  klamm quota list --user alice -o json`,
	}
	form := app.OutputFlag(c)
	entity := entityFlags(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		e, err := entity()
		if err != nil {
			return err
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			found, err := find(ctx, cl, e, false)
			if err != nil {
				return err
			}
			items := client.Map(found, newQuota)
			rate := func(of func(quota) *float64) func(quota) string {
				return func(q quota) string { return bytesText(of(q)) }
			}
			number := func(of func(quota) *float64, unit string) func(quota) string {
				return func(q quota) string { return numberText(of(q), unit) }
			}
			return app.PrintFound(a, form, app.List[quota]{
				Items: items, ID: func(q quota) string { return strings.Join(strings.Fields(q.User+" "+q.ClientID+" "+q.IP), " ") },
				Columns: []app.Column[quota]{
					{Name: "user", Sparse: true}, {Name: "client_id", Sparse: true}, {Name: "ip", Sparse: true},
					{Name: "produce", JSON: limits[0].key, Sparse: true, Text: rate(func(q quota) *float64 { return q.Produce })},
					{Name: "consume", JSON: limits[1].key, Sparse: true, Text: rate(func(q quota) *float64 { return q.Consume })},
					{Name: "request_time", JSON: limits[2].key, Sparse: true, Text: number(func(q quota) *float64 { return q.RequestTime }, " %")},
					{Name: "partitions", JSON: limits[3].key, Sparse: true, Text: number(func(q quota) *float64 { return q.Partitions }, "/s")},
					{Name: "connections", JSON: limits[4].key, Sparse: true, Text: number(func(q quota) *float64 { return q.Connections }, "/s")},
				},
			}, nil, "no quotas: nobody is limited")
		})
	}
	a.Watchable(c)
	return c
}

// bytesText formats a number of bytes per second, or a dash if there is no limit.
func bytesText(n *float64) string {
	return humanize.Or(n, "-", func(n float64) string { return humanize.Bytes(int64(n)) + "/s" })
}

// numberText formats a number with its unit, or a dash if there is no limit.
func numberText(n *float64, unit string) string {
	return humanize.Or(n, "-", func(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) + unit })
}

// set returns klamm quota set.
func set(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "set", Short: "Set quotas of a user, a client id, both together, or an IP address", Args: app.Exactly(),
		Long: "Set quotas of a user, a client id, both together, or an IP address. Quotas that are not named stay as they are.\nEach broker applies them to its own clients, so a client may use as much of every broker. Those that use more wait.",
		Example: `  klamm quota set --user alice --produce 10MB --consume 50MB
  klamm quota set --user alice --client-id batch --request-time 20
  klamm quota set --user-default --partitions 5
  klamm quota set --ip 10.0.0.7 --connections 10`,
	}
	dryRun := app.DryRunFlag(c)
	entity := entityFlags(c)
	values := make([]*string, len(limits))
	for i, l := range limits {
		values[i] = c.Flags().String(l.flag, "", l.help)
		_ = c.RegisterFlagCompletionFunc(l.flag, cobra.NoFileCompletions)
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		e, err := named(c, entity)
		if err != nil {
			return err
		}
		change := kadm.AlterClientQuotaEntry{Entity: e}
		var said []string
		for i, l := range limits {
			if *values[i] == "" {
				continue
			}
			v, err := parse(l.flag, *values[i])
			if err != nil {
				return app.Usage(c, "--%s: %v", l.flag, err)
			}
			change.Ops = append(change.Ops, kadm.AlterClientQuotaOp{Key: l.key, Value: v})
			said = append(said, l.key+"="+strconv.FormatFloat(v, 'f', -1, 64))
		}
		if len(change.Ops) == 0 {
			return app.Usage(c, "say what to limit, such as --produce 10MB")
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			return alter(ctx, a, cl, change, *dryRun, "set", "set", strings.Join(said, " ")+" for "+humanize.QuotaEntity(e))
		})
	}
	return c
}

// parse reads the value of a limit.
func parse(flag, value string) (float64, error) {
	if flag == "produce" || flag == "consume" {
		n, err := humanize.ParseSize(strings.TrimSuffix(value, "/s"))
		return float64(n), err
	}
	n, err := strconv.ParseFloat(strings.TrimSuffix(value, "%"), 64)
	if err != nil {
		return 0, fmt.Errorf("%q is not a number", value)
	}
	return n, nil
}

// clearing returns klamm quota clear.
func clearing(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "clear", Short: "Remove the quotas of a user, a client id, both together, or an IP address", Args: app.Exactly(),
		Example: `  klamm quota clear --user alice               # all of them
  klamm quota clear --user alice --produce     # only this one`,
	}
	dryRun := app.DryRunFlag(c)
	entity := entityFlags(c)
	only := make([]*bool, len(limits))
	for i, l := range limits {
		only[i] = c.Flags().Bool(l.flag, false, "remove only "+l.key+" and others that are named")
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		e, err := named(c, entity)
		if err != nil {
			return err
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			found, err := find(ctx, cl, e, true)
			if err != nil {
				return err
			}
			change := kadm.AlterClientQuotaEntry{Entity: e}
			var said []string
			all := true
			for _, o := range only {
				all = all && !*o
			}
			for _, d := range found {
				for _, v := range d.Values {
					for i, l := range limits {
						if l.key == v.Key && (all || *only[i]) {
							change.Ops = append(change.Ops, kadm.AlterClientQuotaOp{Key: v.Key, Remove: true})
							said = append(said, v.Key)
						}
					}
				}
			}
			if len(change.Ops) == 0 {
				return failure.NotFound("quota of", humanize.QuotaEntity(e), "klamm quota list")
			}
			return alter(ctx, a, cl, change, *dryRun, "removed", "remove", strings.Join(said, " ")+" of "+humanize.QuotaEntity(e))
		})
	}
	return c
}

// alter changes quotas, and says what was done, or would be: did and do are the verb.
func alter(ctx context.Context, a *app.App, cl *client.Client, change kadm.AlterClientQuotaEntry, dryRun bool, did, do, what string) error {
	call := cl.Admin.AlterClientQuotas
	if dryRun {
		call, did = cl.Admin.ValidateAlterClientQuotas, "would "+do
	}
	res, err := call(ctx, []kadm.AlterClientQuotaEntry{change})
	if err == nil && len(res) > 0 && res[0].Err != nil {
		err = res[0].Err
		if res[0].ErrMessage != "" {
			f := failure.Wrap(err, "could not change the quotas of %s", humanize.QuotaEntity(change.Entity))
			f.Why = res[0].ErrMessage
			return f
		}
	}
	if err != nil {
		return failure.Wrap(err, "could not change the quotas of %s", humanize.QuotaEntity(change.Entity))
	}
	a.Say("%s %s", did, what)
	return nil
}
