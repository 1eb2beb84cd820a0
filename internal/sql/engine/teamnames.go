package engine

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/team"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// teamSeparator joins a team and a name in the catalog. If a team chooses a name that something hidden from it has
// already, or one that authorizeName refuses, it gets pay::ORDERS, and ORDERS means that in its statements. Others can
// use the full name in backticks.
const teamSeparator = "::"

// ErrUnknownUser is what Session.Identify returns if the brokers cannot say who the user is.
var ErrUnknownUser = errors.New("views and persistent queries run with their creator's rights, " +
	"and these brokers do not tell whose a token is; log in with a name and a password")

// member returns who the user is if that is a member of a team, and otherwise zero.
func (x *namespace) member() (auth.Identity, error) {
	user, err := x.guard.identify()
	if errors.Is(err, ErrUnknownUser) || err == nil && len(user.Teams) == 0 {
		return auth.Identity{}, nil
	}

	return user, err
}

// teamPrefix returns the prefix of the user's team that has a topic, or else of the user's first team, or "".
func teamPrefix(user auth.Identity, topic string) string {
	if len(user.Teams) == 0 {
		return ""
	}

	if owner, _, _ := strings.Cut(topic, "."); slices.Contains(user.Teams, owner) {
		return team.Prefix(owner)
	}
	return team.Prefix(user.Teams[0])
}

// localize changes a name that the user has written to the team's own, if the catalog has that.
func (x *namespace) localize(name *syntax.Name) error {
	if x.Identify == nil || name.Spelling == "" || !x.hasTeamNames() {
		return nil
	}

	user, err := x.member()
	if err != nil {
		return err
	}

	var found []string
	for _, owner := range user.Teams {
		for _, local := range []string{name.Value, name.Label()} {
			if own := owner + teamSeparator + local; x.catalog.KindOf(own) != "" {
				found = append(found, own)
				break
			}
		}
	}

	if len(found) > 1 {
		return name.Pos.Errorf("several of your teams have %s; write `%s`", name.Value, strings.Join(found, "` or `"))
	}
	if len(found) == 1 {
		name.Value = found[0]
	}
	return nil
}

// hasTeamNames spares most statements the question of who the user is.
func (x *namespace) hasTeamNames() bool {
	return hasTeamName(x.catalog.Sources) || hasTeamName(x.catalog.Views)
}

func hasTeamName[T any](entries map[string]T) bool {
	for name := range entries {
		if strings.Contains(name, teamSeparator) {
			return true
		}
	}

	return false
}

// localizeNew is localize for a name that a statement gives to something. It refuses one that the user may not take.
func (x *namespace) localizeNew(name *syntax.Name) error {
	if err := x.localize(name); err != nil || x.Identify == nil {
		return err
	}

	owner, _, isFull := strings.Cut(name.Value, teamSeparator)
	exists := x.catalog.KindOf(name.Value) != ""
	if isFull && exists {
		return nil
	}

	var refusal error
	if !isFull && !exists {
		if refusal = x.authorizeName(name.Value); !errors.Is(refusal, ErrForbidden) {
			return refusal
		}
	}

	user, err := x.member()
	switch {
	case err != nil:
		return err
	case isFull && !slices.Contains(user.Teams, owner): // it would change what that team's statements mean
		return name.Pos.Errorf("names with %s belong to teams; choose another name", teamSeparator)
	case !isFull && len(user.Teams) > 0 && (refusal != nil || x.isHiddenName(name.Value)):
		name.Value = user.Teams[0] + teamSeparator + name.Value
		return nil
	}
	return refusal
}

func (x *namespace) isHiddenName(name string) bool {
	return slices.ContainsFunc(x.catalog.TopicsOf(name), func(topic string) bool {
		_, err := x.Cluster.Topic(x.ctx, topic)
		return errors.Is(err, ErrForbidden)
	})
}

// localized returns a copy of a statement with the catalog's names for what it creates or changes.
func (x *namespace) localized(statement syntax.Statement) (_ syntax.Statement, err error) {
	switch s := statement.(type) {
	case *syntax.CreateSource:
		s = new(*s)
		return s, x.localizeNew(&s.Name)
	case *syntax.CreateView:
		s = new(*s)
		return s, x.localizeNew(&s.Name)
	case *syntax.Rename:
		s = new(*s)
		return s, cmp.Or(x.localize(&s.Name), x.localizeNew(&s.To))
	case *syntax.Rebuild:
		s = new(*s)
		return s, x.localize(&s.Name)
	case *syntax.SkipErrors:
		s = new(*s)
		return s, x.localize(&s.Name)
	case *syntax.Refresh:
		s = new(*s)
		return s, x.localize(&s.Name)
	case *syntax.AlterSource:
		s = new(*s)
		return s, x.localize(&s.Name)
	case *syntax.DropSource:
		s = new(*s)
		s.Names = slices.Clone(s.Names)
		for i := range s.Names {
			err = cmp.Or(err, x.localize(&s.Names[i]))
		}
		return s, err
	}

	return statement, nil
}

// localName returns a name without its team, for the ids of queries and the default names of topics.
func localName(name string) string {
	if _, local, isFull := strings.Cut(name, teamSeparator); isFull {
		return local
	}

	return name
}
