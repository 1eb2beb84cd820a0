// Package acls is klamm acl, which says who may do what.
package acls

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/teams"
	"github.com/klamm/klamm/internal/security/acl"
)

// Noun returns klamm acl.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("acl", "acls", "Say who may do what", `  klamm acl grant alice read topic:orders group:billing
  klamm acl grant bob read,write 'topic:orders-*'     # all topics that begin with orders-
  klamm acl grant carol --role observer
  klamm acl explain alice write topic:orders
  klamm acl revoke alice`,
		list(a), grant(a), revoke(a), check(a), explain(a))
}

// hostFlag adds the flag for a client's address.
func hostFlag(c *cobra.Command, help string) *string {
	host := c.Flags().String("from", "", help)
	_ = c.RegisterFlagCompletionFunc("from", cobra.NoFileCompletions)
	return host
}

// completion completes the arguments: a principal, operations, and resources.
func completion(a *app.App) app.Completion {
	return func(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		switch {
		case len(args) == 0:
			return nil, cobra.ShellCompDirectiveNoFileComp
		case len(args) == 1:
			return acls.OperationNames(), cobra.ShellCompDirectiveNoFileComp
		}
		if name, ok := strings.CutPrefix(begun, "topic:"); ok {
			topics, how := a.CompleteTopics()(c, nil, name)
			for i := range topics {
				topics[i] = "topic:" + topics[i]
			}
			return topics, how
		}
		return []string{"topic:", "group:", "txn:", "cluster", "user:", "token:"}, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	}
}

// list returns klamm acl list.
func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list [PRINCIPAL]", Short: "List what is allowed and denied", Args: app.AtMostOne,
		Example: `  klamm acl list
  klamm acl list alice
  klamm acl list --resource topic:orders     # all that apply to this topic`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	form := app.OutputFlag(c)
	on := c.Flags().String("resource", "", "only what applies to this `resource`, such as topic:orders")
	_ = c.RegisterFlagCompletionFunc("resource", cobra.NoFileCompletions)
	c.RunE = func(c *cobra.Command, args []string) error {
		var principal, resource *string
		if len(args) > 0 {
			principal = &args[0]
		}
		if *on != "" {
			resource = on
		}
		f, err := acls.Select(principal, resource)
		if err != nil {
			return app.Usage(c, "--resource: %v", err)
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			found, err := acls.Find(ctx, cl, f)
			if err != nil {
				return failed(err, "could not list the ACLs")
			}
			rows := client.Map(found, acls.NewRow)
			return app.PrintFound(a, form, app.List[acls.Row]{
				Items: rows, ID: func(r acls.Row) string {
					return strings.Join([]string{r.Principal, r.Permission, r.Operation, r.Resource}, " ")
				},
				Columns: []app.Column[acls.Row]{{Name: "principal"}, {Name: "permission"}, {Name: "operation"}, {Name: "resource"}, {Name: "host"}},
			}, nil, "no ACLs: only super users may do anything, unless the cluster is open to everyone")
		})
	}
	a.Watchable(c)
	return c
}

// failed returns the failure for an error, with the broker's message.
func failed(err error, what string) error {
	return failure.Refusal(err, failure.Message(err), "%s", what)
}

const grammar = `A principal is a user's name, Group:NAME for the members of a group of the OAuth provider, or '*' for everybody.

An operation is one of read, write, create, delete, alter, describe, describe-configs, alter-configs,
idempotent-write, cluster-action, create-tokens, describe-tokens, two-phase-commit and all. Several are
separated by commas. Who may read, write, delete or alter something may also describe it.

A resource is topic:NAME, group:NAME, txn:TRANSACTIONAL-ID, cluster, token:ID or user:PRINCIPAL. A * at the
end stands for all names that begin like this.`

// grant returns klamm acl grant.
func grant(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "grant PRINCIPAL OPERATION[,...] RESOURCE...", Short: "Allow something, or deny it with --deny", Args: ruleArgs,
		Long: "Allow something, or deny it with --deny. What is denied stays denied, whatever else is allowed.\n\n" + grammar +
			"\n\n" + rolesHelp(),
		Example: `  klamm acl grant alice read topic:orders group:billing
  klamm acl grant bob write 'topic:orders-*' --from 10.1.0.0/16
  klamm acl grant Group:analysts read 'topic:sales.*'
  klamm acl grant billing --role consumer topic:orders group:billing
  klamm acl grant mailer --role worker queue:emails
  klamm acl grant '*' delete 'topic:*' --deny`,
		ValidArgsFunction: completion(a),
	}
	dryRun := app.DryRunFlag(c)
	deny := c.Flags().Bool("deny", false, "deny it instead")
	host := hostFlag(c, "only from this `address` or range, such as 10.1.0.0/16")
	roleFlag(c, "grant the ACLs of a `role` instead of operations")
	c.RunE = func(c *cobra.Command, args []string) error {
		entries, err := parse(c, args, *host, *deny)
		if err != nil {
			return err
		}
		if err := acls.CheckHost(*host); err != nil {
			return app.Usage(c, "--from %v", err)
		}
		if err := acls.Check(entries...); err != nil {
			return app.Usage(c, "%v", err)
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			if !*dryRun {
				if err := acls.Create(ctx, cl, entries); err != nil {
					return failed(err, "could not create the ACLs")
				}
			}
			say(a, *dryRun, "added", "add", entries)
			if acls.IsGroup(args[0]) {
				warnWithoutGroups(ctx, a, cl)
			}
			return nil
		})
	}
	return c
}

// warnWithoutGroups warns if the brokers are known to read no groups from tokens.
func warnWithoutGroups(ctx context.Context, a *app.App, cl *client.Client) {
	if status, err := teams.Ask(ctx, cl); err == nil && status.Cluster != nil && !status.Cluster.Groups {
		a.Say("warning: %s", teams.NoGroups)
	}
}

// say says which entries were created or deleted, or would be: did and do are the verb.
func say(a *app.App, dryRun bool, did, do string, entries []acl.Entry) {
	for _, e := range entries {
		a.Say("%s: %s", app.Verb(dryRun, did, "would "+do), acls.Sentence(e))
	}
}

// ruleArgs accepts a principal with operations and resources, or with a role.
func ruleArgs(c *cobra.Command, args []string) error {
	switch hasRole := c.Flags().Changed("role"); {
	case hasRole && len(args) == 0:
		return app.Usage(c, "name a principal, such as alice")
	case !hasRole && len(args) < 3:
		return app.Usage(c, "name a principal, operations and resources, such as alice read topic:orders")
	}
	return nil
}

// rule returns what the arguments PRINCIPAL OPERATION[,...] RESOURCE... say.
func rule(args []string) acls.Rule {
	return acls.Rule{Principal: args[0], Operations: strings.Split(args[1], ","), Resources: args[2:]}
}

// parse returns the entries that arguments stand for: one for each operation and resource.
func parse(c *cobra.Command, args []string, host string, deny bool) ([]acl.Entry, error) {
	if c.Flags().Changed("role") {
		return parseRole(c, args, host)
	}

	r := rule(args)
	r.Host, r.Deny = host, deny
	entries, err := r.Entries()
	if err != nil {
		return nil, app.Usage(c, "%v", err)
	}
	return entries, nil
}

// revoke returns klamm acl revoke.
func revoke(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "revoke PRINCIPAL [OPERATION[,...] RESOURCE...]", Short: "Take back what was granted", Args: func(c *cobra.Command, args []string) error {
			if len(args) == 1 {
				return nil
			}
			return ruleArgs(c, args)
		},
		Long: "Take back what was granted: all ACLs of a principal, or those that are named as for klamm acl grant.",
		Example: `  klamm acl revoke alice                         # everything, also what is denied to her
  klamm acl revoke alice read topic:orders
  klamm acl revoke '*' delete 'topic:*' --deny   # no longer denied`,
		ValidArgsFunction: completion(a),
	}
	dryRun := app.DryRunFlag(c)
	deny := c.Flags().Bool("deny", false, "take back a denial")
	literal := c.Flags().Bool("literal", false, "a * at the end of a name is part of it, as other tools allow")
	host := hostFlag(c, "the `address` or range that was granted")
	roleFlag(c, "take back what a `role` allows; what it denies stays, because other ACLs may rely on that")
	c.RunE = func(c *cobra.Command, args []string) error {
		var filters []acls.Filter
		hasRole := c.Flags().Changed("role")
		if len(args) == 1 && !hasRole {
			f, who := acls.Any(), acls.ParsePrincipal(args[0])
			f.Principal = &who
			filters = append(filters, f)
		} else {
			entries, err := parse(c, args, *host, *deny)
			if err != nil {
				return err
			}
			for _, e := range entries {
				if hasRole && e.PermissionType == acl.Deny {
					continue
				}
				if *literal && e.PatternType == acl.Prefixed {
					e.ResourceName, e.PatternType = e.ResourceName+"*", acl.Literal
				}
				filters = append(filters, acls.Exactly(e))
			}
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			var found []acl.Entry
			for _, f := range filters {
				more, err := acls.Find(ctx, cl, f)
				if err != nil {
					return failed(err, "could not list the ACLs")
				}
				found = append(found, more...)
			}
			if len(found) == 0 {
				return failure.NotFound("ACL of", acls.ParsePrincipal(args[0]), "klamm acl list "+args[0])
			}
			if !*dryRun {
				if err := acls.Delete(ctx, cl, filters...); err != nil {
					return failed(err, "could not delete the ACLs")
				}
			}
			say(a, *dryRun, "removed", "remove", found)
			return nil
		})
	}
	return c
}

// question reads the arguments of check and explain.
func question(c *cobra.Command, args []string, host string, groups []string) (q acls.Question, err error) {
	var from netip.Addr
	if host != "" {
		if from, err = netip.ParseAddr(host); err != nil {
			return q, app.Usage(c, "--from %s: write an IP address, such as 10.1.2.3", host)
		}
	}
	if q, err = acls.NewQuestion(rule(args), from, groups...); err != nil {
		return q, app.Usage(c, "%v", err)
	}
	return q, nil
}

// check returns klamm acl check.
func check(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "check PRINCIPAL OPERATION RESOURCE", Short: "Tell whether somebody may do something",
		Long:    "Tell whether somebody may do something. The exit code is 0 if so, and 6 if not.",
		Example: "  klamm acl check alice read topic:orders\n  klamm acl check alice write topic:orders --from 10.1.2.3",
	}
	return asking(a, c, func(w io.Writer, is acls.Answer) { fmt.Fprintln(w, yes(is)) }, app.ExitUnhealthy)
}

// explain returns klamm acl explain.
func explain(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "explain PRINCIPAL OPERATION RESOURCE", Short: "Say why somebody may do something or not",
		Example: "  klamm acl explain alice write topic:orders\n  klamm acl explain alice read topic:orders --group analysts",
	}
	return asking(a, c, func(w io.Writer, is acls.Answer) { fmt.Fprintf(w, "%s: %s\n", yes(is), is.Reason) }, app.ExitOK)
}

func yes(is acls.Answer) string {
	if is.Allowed {
		return "yes"
	}
	return "no"
}

// asking makes a command that answers a question with page. denied is its exit code if the answer is no.
func asking(a *app.App, c *cobra.Command, page func(io.Writer, acls.Answer), denied int) *cobra.Command {
	c.Args, c.ValidArgsFunction = app.Exactly("PRINCIPAL", "OPERATION", "RESOURCE"), completion(a)
	form := app.OutputFlag(c)
	host := hostFlag(c, "the client's `address`; without it, only ACLs for all hosts count")
	groups := c.Flags().StringArray("group", nil, "a `group` in the user's OAuth token; can be repeated")
	_ = c.RegisterFlagCompletionFunc("group", cobra.NoFileCompletions)
	c.RunE = func(c *cobra.Command, args []string) error {
		q, err := question(c, args, *host, *groups)
		if err != nil {
			return err
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			entries, err := acls.Find(ctx, cl, acls.Any())
			if err != nil {
				return failed(err, "could not list the ACLs")
			}
			is := acls.Explain(ctx, cl, entries, q)
			err = app.PrintPages(a, form, 1, app.List[acls.Answer]{Items: []acls.Answer{is}, ID: yes,
				Columns: []app.Column[acls.Answer]{{Name: "principal"}, {Name: "operation"}, {Name: "resource"}, {Name: "allowed"}, {Name: "reason"}}}, page)
			if err == nil && !is.Allowed && denied != app.ExitOK {
				return app.Said(denied)
			}
			return err
		})
	}
	return c
}
