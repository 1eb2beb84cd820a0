package team

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/security/auth"
)

const (
	groupKeyPrefix = "klamm.team.group."
	maxGroupName   = 255
)

// GroupKey returns the key of the quota that makes the members of a group members of a team. Its value is 1.
func GroupKey(group string) string { return groupKeyPrefix + group }

// IsGroupKey reports whether a quota's key comes from GroupKey.
func IsGroupKey(key string) bool { return strings.HasPrefix(key, groupKeyPrefix) }

// CheckGroup returns an error if a team cannot have a group with the name.
func CheckGroup(name string) error {
	switch {
	case name == "" || len(name) > maxGroupName:
		return fmt.Errorf("the group name %q has %d bytes; use 1 to %d", name, len(name), maxGroupName)
	case name == "*", name != strings.TrimSpace(name), strings.ContainsFunc(name, unicode.IsControl):
		return fmt.Errorf("%q is not the name of a group; write it as the provider's tokens have it", name)
	}

	return nil
}

// GroupsOf returns the sorted groups in the quotas of a team's user.
func GroupsOf(quotas map[string]float64) (groups []string) {
	for key := range quotas {
		if name, ok := strings.CutPrefix(key, groupKeyPrefix); ok {
			groups = append(groups, name)
		}
	}

	slices.Sort(groups)
	return groups
}

// Groups returns the team's groups, sorted.
func (t Team) Groups(image *metadata.Image) []string { return GroupsOf(image.QuotasOf(Entity(t.Name))) }

// Of returns the teams of a subject: first the one whose user it is, and then its groups' teams, sorted by name.
func Of(image *metadata.Image, who auth.Subject) (teams []Team) {
	if own, ok := Find(image, who.Name); ok {
		teams = append(teams, own)
	}
	if len(who.Groups) == 0 {
		return teams
	}

	isMember := func(group string) bool { return slices.Contains(who.Groups, group) }
	for _, t := range All(image) {
		if t.Name != who.Name && slices.ContainsFunc(t.Groups(image), isMember) {
			teams = append(teams, t)
		}
	}
	return teams
}
