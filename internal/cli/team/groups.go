package team

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/teams"
	"github.com/klamm/klamm/internal/security/team"
)

const (
	groupFlag       = "group"
	removeGroupFlag = "remove-group"

	groupHelp = "make the members of this `group` of the OAuth provider members of the team; can be repeated"
)

// addGroupFlag adds a flag that does not split at commas, which the names of LDAP groups have.
func addGroupFlag(c *cobra.Command, flag, help string) {
	c.Flags().StringArray(flag, nil, help)
	_ = c.RegisterFlagCompletionFunc(flag, cobra.NoFileCompletions)
}

func groupsIn(c *cobra.Command, flag string) []string {
	names, _ := c.Flags().GetStringArray(flag) // it only fails for a flag of another type
	return acls.ParseGroups(names)
}

func changesGroups(c *cobra.Command) bool {
	return c.Flags().Changed(groupFlag) || c.Flags().Changed(removeGroupFlag)
}

// nextGroups applies the flags of c to the groups of a team.
func nextGroups(c *cobra.Command, d team.Description) ([]string, error) {
	added, removed := groupsIn(c, groupFlag), groupsIn(c, removeGroupFlag)
	for _, group := range removed {
		if slices.Contains(added, group) {
			return nil, app.Usage(c, "--%s and --%s both name %s; leave one out", groupFlag, removeGroupFlag, group)
		}
		if !slices.Contains(d.Groups, group) {
			return nil, failure.Missing("group", group, "klamm team describe "+d.Name, d.Groups)
		}
	}

	next := slices.Concat(d.Groups, added)
	slices.Sort(next)
	return slices.DeleteFunc(slices.Compact(next), func(group string) bool { return slices.Contains(removed, group) }), nil
}

// changeGroups gives a team the groups of a result.
func changeGroups(ctx context.Context, a *app.App, cl *client.Client, old []string, r result) error {
	if !r.DryRun {
		if err := teams.SetGroups(ctx, cl, r.Team, old, r.Groups); err != nil {
			return unfinished(err)
		}
	}

	if slices.Equal(old, r.Groups) {
		a.Say("team %s has these groups already", r.Team)
	}
	announceGroups(a, old, r)
	return nil
}

func announceGroups(a *app.App, old []string, r result) {
	for _, group := range r.Groups {
		if !slices.Contains(old, group) {
			a.Say("%s the members of group %s to team %s", app.Verb(r.DryRun, "added", "would add"), group, r.Team)
		}
	}

	for _, group := range old {
		if !slices.Contains(r.Groups, group) {
			a.Say("%s the members of group %s from team %s", app.Verb(r.DryRun, "removed", "would remove"), group, r.Team)
		}
	}
}
