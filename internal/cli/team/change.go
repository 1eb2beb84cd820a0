package team

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/client/teams"
	"github.com/klamm/klamm/internal/security/team"
)

// result is what create and alter print for scripts.
type result struct {
	Team   string      `json:"team"`
	Prefix string      `json:"prefix"`
	Limits team.Limits `json:"limits"`
	Groups []string    `json:"groups,omitempty"`
	// Files is the directory with the files for clients, if any were written.
	Files  string `json:"files"`
	DryRun bool   `json:"dry_run"`
}

// print writes the result, unless the output is for people, who have been told already.
func (r result) print(a *app.App, form *app.Form) error {
	if form.Human() {
		return nil
	}
	return app.PrintPages(a, form, 1, app.List[result]{
		Items:   []result{r},
		ID:      func(r result) string { return r.Team },
		Columns: []app.Column[result]{{Name: "team"}, {Name: "prefix"}, {Name: "files"}, {Name: "dry_run"}},
	}, nil)
}

// create returns klamm team create.
func create(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "create NAME", Short: "Create a team with credentials, a prefix and limits", Args: app.Exactly("NAME"),
		ValidArgsFunction: cobra.NoFileCompletions,
		Long: `Create a team: the user NAME with a random password, all permissions on the topics, groups, transactional ids
and subjects that begin with "NAME.", the limits, and files with which clients connect. The limits count for the whole
cluster, and those that you leave out do not apply. If the command is interrupted, run it again to finish.`,
		Example: `  klamm team create payments --produce 20MB --consume 40MB --storage 100GB --partitions 200
  klamm team create audit --storage 1TB --max-retention 30d --min-replication-factor 3
  klamm team create search --produce 5MB --no-login     # authenticates with a certificate, OAuth or Kerberos
  klamm team create risk --group risk-engineers         # with the people in a group of the OAuth provider`,
	}
	form, dryRun, files := app.OutputFlag(c), app.DryRunFlag(c), addFileFlags(c)
	noLogin := c.Flags().Bool("no-login", false, "create no password and no files, for a user that exists or authenticates another way")
	addGroupFlag(c, groupFlag, groupHelp)
	addLimitFlags(c)

	c.RunE = func(c *cobra.Command, args []string) error {
		name := args[0]
		if err := team.CheckName(name); err != nil {
			return app.Usage(c, "%v", err)
		}
		if *noLogin && files.given() {
			return app.Usage(c, "--no-login writes no files, so --dir and --listener have no effect; leave them out")
		}
		wanted, err := withFlags(c, team.Limits{})
		if err != nil {
			return err
		}

		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			request := teams.Request{Name: name, Limits: wanted, NoLogin: *noLogin, Listener: files.listener}
			request.Groups = groupsIn(c, groupFlag)
			r, err := createTeam(ctx, a, cl, request, files, *dryRun)
			if err != nil {
				return err
			}
			return r.print(a, form)
		})
	}
	return c
}

func createTeam(
	ctx context.Context, a *app.App, cl *client.Client, request teams.Request, files *fileFlags, dryRun bool,
) (result, error) {
	r := result{Team: request.Name, Prefix: team.Prefix(request.Name), Limits: request.Limits, DryRun: dryRun}
	r.Groups = request.Groups

	plan, err := teams.PlanCreation(ctx, cl, request)
	if err != nil {
		return r, err
	}

	var l *login
	if plan.Login != nil {
		if l, err = files.newLogin(cl, plan.Name, *plan.Login); err != nil {
			return r, err
		}
		r.Files = l.Dir
	}
	for _, w := range plan.Warnings {
		a.Say("warning: %s", w)
	}

	if !dryRun {
		err = plan.Create(ctx, cl)
		if err == nil && l != nil {
			err = l.set(ctx, cl)
		}
		if err != nil {
			return r, unfinished(err)
		}
	}

	verb := app.Verb(dryRun, "created", "would create")
	if plan.Resumed {
		verb = app.Verb(dryRun, "finished creating", "would finish creating")
	}
	a.Say("%s team %s: %s", verb, r.Team, cmp.Or(changesText(team.Limits{}, r.Limits), "no limits"))
	a.Say("it owns the topics, groups, transactional ids and subjects that begin with %q", r.Prefix)
	announceGroups(a, nil, r)
	if l != nil {
		l.announce(a, dryRun)
	}
	return r, nil
}

// alter returns klamm team alter.
func alter(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "alter NAME", Short: "Change the limits, groups or password of a team", Args: app.Exactly("NAME"),
		ValidArgsFunction: app.CompleteOnce(complete(a)),
		Long: `Change the limits, groups or password of a team. Limits that you do not name stay, and "none" lifts one. A lower
limit deletes nothing and changes no topic: klamm team describe lists the topics that break it.`,
		Example: `  klamm team alter payments --storage 200GB --partitions 400
  klamm team alter payments --consume none
  klamm team alter payments --group payments-engineers
  klamm team alter payments --new-password     # and write the files for clients again`,
	}
	form, dryRun, files := app.OutputFlag(c), app.DryRunFlag(c), addFileFlags(c)
	newPassword := c.Flags().Bool("new-password", false, "replace the password, and write the files for clients again")
	addGroupFlag(c, groupFlag, groupHelp)
	addGroupFlag(c, removeGroupFlag, "take the team's rights away from this `group`; can be repeated")
	addLimitFlags(c)

	c.RunE = func(c *cobra.Command, args []string) error {
		named := slices.ContainsFunc(limits(), func(l limit) bool { return c.Flags().Changed(l.flag) })
		switch {
		case !named && !c.Flags().Changed(compactionFlag) && !changesGroups(c) && !*newPassword:
			return app.Usage(c, "say what to change, such as --storage 200GB")
		case !*newPassword && files.given():
			return app.Usage(c, "--dir and --listener are for the files that --new-password writes; add it, or leave them out")
		case !*newPassword:
			files = nil
		}
		if _, err := withFlags(c, team.Limits{}); err != nil {
			return err
		}

		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			r, err := alterTeam(ctx, a, c, cl, args[0], files, *dryRun)
			if err != nil {
				return err
			}
			return r.print(a, form)
		})
	}
	return c
}

// alterTeam applies the flags of c to a team. files is nil if the password stays.
func alterTeam(
	ctx context.Context, a *app.App, c *cobra.Command, cl *client.Client, name string, files *fileFlags, dryRun bool,
) (result, error) {
	r := result{Team: name, Prefix: team.Prefix(name), DryRun: dryRun}
	status, err := teams.Ask(ctx, cl)
	if err != nil {
		return r, err
	}
	if err := status.CheckOperator(); err != nil {
		return r, err
	}
	old, missing := status.Find(name)
	if missing != nil {
		return r, missing
	}

	if r.Limits, err = withFlags(c, old.Limits); err != nil {
		return r, err
	}
	if r.Groups, err = nextGroups(c, old); err != nil {
		return r, err
	}
	if err := cmp.Or(status.CheckLimits(old.Limits, r.Limits), teams.CheckGroups(r.Groups)); err != nil {
		return r, err
	}

	var l *login
	if files != nil {
		listener, err := status.Listener(files.listener)
		if err != nil {
			return r, err
		}
		if l, err = files.newLogin(cl, name, listener); err != nil {
			return r, err
		}
		r.Files = l.Dir
	}

	if r.Limits != old.Limits {
		if err := changeLimits(ctx, a, cl, old, r.Limits, dryRun); err != nil {
			return r, err
		}
	} else if l == nil && !changesGroups(c) {
		a.Say("team %s has these limits already", name)
	}

	if c.Flags().Changed(groupFlag) && !status.Cluster.Groups {
		a.Say("warning: %s", teams.NoGroups)
	}
	if changesGroups(c) {
		if err := changeGroups(ctx, a, cl, old.Groups, r); err != nil {
			return r, err
		}
	}
	if l == nil {
		return r, nil
	}

	if !dryRun {
		if err := l.set(ctx, cl); err != nil {
			return r, unfinished(err)
		}
	}
	a.Say("%s the password of team %s; connections that are open stay open", app.Verb(dryRun, "changed", "would change"), name)
	l.announce(a, dryRun)
	return r, nil
}

// changeLimits changes the limits of a team, and warns of those that it is past.
func changeLimits(ctx context.Context, a *app.App, cl *client.Client, d team.Description, next team.Limits, dryRun bool) error {
	call := quotas.Apply
	if dryRun {
		call = quotas.Validate
	}
	if err := call(ctx, cl, teams.Change(d.Name, &d.Limits, &next)); err != nil {
		return err
	}
	a.Say("%s team %s: %s", app.Verb(dryRun, "altered", "would alter"), d.Name, changesText(d.Limits, next))

	if stored := client.Deref(d.Usage.Storage); next.Storage > 0 && stored >= next.Storage {
		a.Say("warning: the team stores %s, so with this limit its topics take no more records", humanize.Bytes(stored))
	}
	if next.Partitions > 0 && d.Usage.Partitions > next.Partitions {
		a.Say("warning: the team has %s; it keeps them, but can create no more", humanize.Count(d.Usage.Partitions, "partition"))
	}
	if d.Usage.Topics > 0 && (next.Retention != d.Limits.Retention && next.Retention > 0 || next.Replicas > d.Limits.Replicas) {
		a.Say("existing topics stay as they are; klamm team describe %s lists those that break the new limits", d.Name)
	}
	return nil
}

// remove returns klamm team delete.
func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete NAME", Short: "Delete a team's credentials, permissions and limits, and keep its topics", Args: app.Exactly("NAME"),
		ValidArgsFunction: app.CompleteOnce(complete(a)),
		Long: `Delete a team's credentials, its limits and all ACLs of its user. Its clients lose access at once. Its topics,
groups and subjects stay, and a new team with the same name takes them over.`,
		Example: "  klamm team delete payments               # asks for confirmation\n  klamm team delete payments --dry-run",
	}
	harm := app.HarmFlags(c)
	_ = c.RegisterFlagCompletionFunc("confirm", complete(a))

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		status, err := teams.Ask(ctx, cl)
		if err != nil {
			return err
		}
		if err := status.CheckOperator(); err != nil {
			return err
		}
		d, err := teams.PlanDeletion(ctx, cl, status, args[0])
		if err != nil {
			return err
		}

		a.Say("%s delete team %s with its login, its limits and %s", harm.Will(), d.Name, humanize.Count(len(d.ACLs), "ACL"))
		for _, e := range d.ACLs {
			a.Say("  %s", acls.Sentence(e))
		}
		if d.Usage.Topics > 0 {
			a.Say("%s keep %s, which klamm topic delete '%s*' deletes", harm.Will(), humanize.Count(d.Usage.Topics, "topic"),
				d.Prefix)
		}
		if *harm.DryRun {
			return nil
		}

		if err := harm.Ask(a, d.Name, "delete this team"); err != nil {
			return err
		}
		if err := d.Delete(ctx, cl); err != nil {
			return unfinished(err)
		}
		a.Say("deleted team %s", d.Name)
		return nil
	})
	return c
}

// unfinished adds the remedy for a change that has stopped half-way.
func unfinished(err error) error {
	f := failure.From(err)
	f.Try = "a part of the change may have been made; remove the cause, and run the same command again to finish"
	return f
}
