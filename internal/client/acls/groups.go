package acls

import (
	"context"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

const groupPrefix = auth.GroupType + ":"

// IsGroup reports whether a principal is a group.
func IsGroup(principal string) bool { return strings.HasPrefix(principal, groupPrefix) }

// ParseGroups returns the sorted names of groups that are written as ops or as Group:ops.
func ParseGroups(texts []string) []string {
	names := client.Map(texts, func(text string) string { return strings.TrimPrefix(text, groupPrefix) })
	slices.Sort(names)
	return slices.Compact(names)
}

// groupsOfPrincipal returns the groups that the question names. Only a token says which groups a user has, so otherwise
// they are unknown, unless the client asks about itself.
func (q Question) groupsOfPrincipal(ctx context.Context, cl *client.Client) (groups []string, known bool) {
	if len(q.groups) > 0 || IsGroup(q.entry.Principal) {
		return q.groups, true
	}

	self, err := Identify(ctx, cl)
	if err != nil || self.Principal != q.entry.Principal {
		return nil, false
	}
	return self.Groups, true
}

// exceptions returns a clause that names the groups in which the subject would get the opposite answer, or "".
func exceptions(entries []acl.Entry, o acl.Options, action acl.Action, allowed bool) string {
	applying := slices.DeleteFunc(slices.Clone(entries), func(e acl.Entry) bool { return !action.Concerns(&e) })

	principals := client.Map(o.Super, auth.Principal.String)
	for _, e := range applying {
		principals = append(principals, e.Principal)
	}

	var opposite []string
	for _, group := range ParseGroups(slices.DeleteFunc(principals, func(p string) bool { return !IsGroup(p) })) {
		action.Subject.Groups = []string{group}
		if acl.Explain(acl.Pointers(applying), o, action).Allowed != allowed {
			opposite = append(opposite, groupPrefix+group)
		}
	}
	if len(opposite) == 0 {
		return ""
	}

	answer := "yes"
	if allowed {
		answer = "no"
	}
	return "; the answer is " + answer + " for members of " + humanize.Some(opposite, 5, "more")
}
