package engine

import (
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// stored returns a name with the Value under which the catalog has it, if it has. In the standard dialect, "orders"
// means ORDERS, or else `orders`.
func (x *execution) stored(name syntax.Name) syntax.Name {
	if name.Spelling == name.Label() && x.catalog.KindOf(name.Value) == "" && x.catalog.KindOf(name.Label()) != "" {
		name.Value = name.Label()
	}

	return name
}

// nounOf returns the kind and the name of something in the catalog, for a message.
func (x *execution) nounOf(name string) string {
	return x.catalog.KindOf(name).Noun() + " " + syntax.Spell(name)
}

// entityOf returns how the command ids for a kind begin.
func entityOf(kind syntax.SourceKind) string {
	if kind.IsView() {
		return "view"
	}

	return kind.Noun()
}

func (x *execution) errTaken(name syntax.Name) error {
	return name.Pos.Failf(sqlstate.DuplicateTable,
		"%s exists already; choose another name, or drop it first", x.nounOf(name.Value))
}

// checkKind returns an error unless a name is in the catalog, and of a kind.
func (x *execution) checkKind(name syntax.Name, want syntax.SourceKind) error {
	kind := x.catalog.KindOf(name.Value)
	if kind == "" && want.IsView() {
		return name.Pos.Failf(sqlstate.UndefinedTable,
			"there is no %s %s; SHOW VIEWS lists them", want.Noun(), syntax.Spell(name.Value))
	}

	if kind != syntax.View {
		if _, err := x.declared(name); err != nil {
			return err
		}
	}

	if kind != want {
		return name.Pos.Failf(sqlstate.WrongObjectType,
			"%s is a %s; write %s instead of %s", syntax.Spell(name.Value), kind.Noun(), kind, want)
	}
	return nil
}

// checkChange is checkKind for something that the user must be allowed to change.
func (x *execution) checkChange(name syntax.Name, kind syntax.SourceKind) error {
	if err := x.checkKind(name, kind); err != nil {
		return err
	}
	if kind == syntax.View {
		return x.authorizeViewChange(x.catalog.Views[name.Value])
	}

	return x.authorizeChange(x.catalog.Sources[name.Value])
}
