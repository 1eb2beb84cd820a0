// Package quota is klamm quota, which shows and changes the quotas of clients.
package quota

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/quotas"
)

// Noun returns klamm quota.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("quota", "quotas", "Limit what clients may use", `  klamm quota list
  klamm quota set --user alice --produce 10MB
  klamm quota set --client-id-default --consume 50MB
  klamm quota clear --user alice`,
		list(a), set(a), clearing(a))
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
		return e, app.Misuse(c, quotas.CheckEntity(e))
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
			found, err := quotas.List(ctx, cl, e)
			if err != nil {
				return err
			}
			items, limits := client.Map(found, quotas.NewQuota), quotas.Limits()
			rate := func(of func(quotas.Quota) *float64) func(quotas.Quota) string {
				return func(q quotas.Quota) string { return bytesText(of(q)) }
			}
			number := func(of func(quotas.Quota) *float64, unit string) func(quotas.Quota) string {
				return func(q quotas.Quota) string { return numberText(of(q), unit) }
			}
			return app.PrintFound(a, form, app.List[quotas.Quota]{
				Items: items, ID: func(q quotas.Quota) string { return strings.Join(strings.Fields(q.User+" "+q.ClientID+" "+q.IP), " ") },
				Columns: []app.Column[quotas.Quota]{
					{Name: "user", Sparse: true}, {Name: "client_id", Sparse: true}, {Name: "ip", Sparse: true},
					{Name: "produce", JSON: limits[0].Key, Sparse: true, Text: rate(func(q quotas.Quota) *float64 { return q.Produce })},
					{Name: "consume", JSON: limits[1].Key, Sparse: true, Text: rate(func(q quotas.Quota) *float64 { return q.Consume })},
					{Name: "request_time", JSON: limits[2].Key, Sparse: true, Text: number(func(q quotas.Quota) *float64 { return q.RequestTime }, " %")},
					{Name: "partitions", JSON: limits[3].Key, Sparse: true, Text: number(func(q quotas.Quota) *float64 { return q.Partitions }, "/s")},
					{Name: "connections", JSON: limits[4].Key, Sparse: true, Text: number(func(q quotas.Quota) *float64 { return q.Connections }, "/s")},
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
	limits := quotas.Limits()
	values := make([]*string, len(limits))
	for i, l := range limits {
		values[i] = c.Flags().String(l.Name, "", l.Help)
		_ = c.RegisterFlagCompletionFunc(l.Name, cobra.NoFileCompletions)
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		e, err := named(c, entity)
		if err != nil {
			return err
		}
		change := quotas.Change{Entity: e}
		var said []string
		for i, l := range limits {
			if *values[i] == "" {
				continue
			}
			v, err := l.Parse(*values[i])
			if err != nil {
				return app.Usage(c, "--%s: %v", l.Name, err)
			}
			change.Ops = append(change.Ops, kadm.AlterClientQuotaOp{Key: l.Key, Value: v})
			said = append(said, l.Key+"="+strconv.FormatFloat(v, 'f', -1, 64))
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

// clearing returns klamm quota clear.
func clearing(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "clear", Short: "Remove the quotas of a user, a client id, both together, or an IP address", Args: app.Exactly(),
		Example: `  klamm quota clear --user alice               # all of them
  klamm quota clear --user alice --produce     # only this one`,
	}
	dryRun := app.DryRunFlag(c)
	entity := entityFlags(c)
	only := map[string]*bool{}
	for _, l := range quotas.Limits() {
		only[l.Key] = c.Flags().Bool(l.Name, false, "remove only "+l.Key+" and others that are named")
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		e, err := named(c, entity)
		if err != nil {
			return err
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			all := true
			for _, o := range only {
				all = all && !*o
			}
			change, err := quotas.PlanRemoval(ctx, cl, e, func(key string) bool { return all || client.Deref(only[key]) })
			if err != nil {
				return err
			}
			said := client.Map(change.Ops, func(op kadm.AlterClientQuotaOp) string { return op.Key })
			return alter(ctx, a, cl, change, *dryRun, "removed", "remove", strings.Join(said, " ")+" of "+humanize.QuotaEntity(e))
		})
	}
	return c
}

// alter changes quotas, and says what was done, or would be: did and do are the verb.
func alter(ctx context.Context, a *app.App, cl *client.Client, change quotas.Change, dryRun bool, did, do, what string) error {
	call := quotas.Apply
	if dryRun {
		call, did = quotas.Validate, "would "+do
	}
	if err := call(ctx, cl, change); err != nil {
		return err
	}
	a.Say("%s %s", did, what)
	return nil
}
