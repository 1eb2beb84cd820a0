package engine

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// teamSeparator joins a team and a name in the catalog. If a team chooses a name that something hidden from it has
// already, it gets pay::ORDERS, and ORDERS means that in its statements. Others can use the full name in backticks.
const teamSeparator = "::"

// ErrUnknownUser is what Session.Identify returns if the brokers cannot say who the user is.
var ErrUnknownUser = errors.New("a view belongs to its creator, and these brokers do not tell whose a token is; " +
	"log in with a name and a password")

// member returns who the user is if that is a team, and otherwise zero.
func (x *execution) member() (auth.Identity, error) {
	user, err := x.identify()
	if errors.Is(err, ErrUnknownUser) || err == nil && user.Team == "" {
		return auth.Identity{}, nil
	}

	return user, err
}

// localize changes a name that the user has written to the team's own, if the catalog has that.
func (x *execution) localize(name *syntax.Name) error {
	if x.Identify == nil || name.Spelling == "" || !x.hasTeamNames() {
		return nil
	}

	user, err := x.member()
	if user.Team == "" {
		return err
	}

	for _, local := range []string{name.Value, name.Label()} {
		if own := user.Team + teamSeparator + local; x.catalog.KindOf(own) != "" {
			name.Value = own
			break
		}
	}
	return nil
}

// hasTeamNames spares most statements the question of who the user is.
func (x *execution) hasTeamNames() bool {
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

// localizeNew is localize for a name that a statement gives to something.
func (x *execution) localizeNew(name *syntax.Name) error {
	if err := x.localize(name); err != nil || x.Identify == nil {
		return err
	}

	owner, _, isFull := strings.Cut(name.Value, teamSeparator)
	exists := x.catalog.KindOf(name.Value) != ""
	if isFull == exists { // a free name, or a full one that is known
		return nil
	}

	user, err := x.member()
	switch {
	case err != nil:
		return err
	case isFull && owner != user.Team: // it would change what that team's statements mean
		return name.Pos.Errorf("names with %s belong to teams; choose another name", teamSeparator)
	case !isFull && user.Team != "" && x.isHiddenName(name.Value):
		name.Value = user.Team + teamSeparator + name.Value
	}
	return nil
}

func (x *execution) isHiddenName(name string) bool {
	return slices.ContainsFunc(x.catalog.TopicsOf(name), func(topic string) bool {
		_, err := x.Cluster.Topic(x.ctx, topic)
		return errors.Is(err, ErrForbidden)
	})
}

// localized returns a copy of a statement with the catalog's names for what it creates or changes.
func (x *execution) localized(statement syntax.Statement) (_ syntax.Statement, err error) {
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
