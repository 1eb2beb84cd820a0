package mysql

import (
	"cmp"
	"context"
	"slices"

	"github.com/klamm/klamm/internal/connector/ddl"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// refuseLeaks fails if an exclusion or a mask matches nothing that the user can see.
func (s *server) refuseLeaks(ctx context.Context) error {
	return s.events.RefuseUnmatched(func(kind string) ([]string, error) { return s.wholeNames(ctx, kind) })
}

// refuseHiddenKeys finds, before the first event, the tables whose keys or types keep their columns from being hidden.
func (s *server) refuseHiddenKeys(ctx context.Context) error {
	if !s.events.HidesColumns() {
		return nil
	}

	tables, err := s.listTables(ctx, s.captures)
	if err != nil {
		return err
	}

	for _, name := range tables {
		d, err := s.describe(ctx, name)
		if err == nil && slices.ContainsFunc(d.columns, func(a attribute) bool { return s.events.Hides(name, a.Name) }) {
			_, err = s.newTable(ctx, name, d)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// guard stops at a statement that gives hidden values a name that is not hidden. Chunks and resumed snapshots wait for the log,
// so no event with that name precedes it.
func (d *decoder) guard(ctx context.Context, here place, s ddl.Statement) error {
	if !d.events.HidesAnything() || s.Kind < ddl.CreateTable || s.Kind > ddl.DropTable || s.Index {
		return nil
	}

	for _, t := range s.Targets {
		from, to := debezium.TableName(cmp.Or(s.Like, t.Name)), debezium.TableName(cmp.Or(t.NewName, t.Name))
		if !d.captures(to) {
			continue
		}

		for _, c := range s.Changed {
			if err := d.events.RefuseExposure(from.String()+"."+c.Name, "was renamed to", to, c.NewName); err != nil {
				return err
			}
		}
		if from != to {
			if err := d.guardTable(ctx, here, from, to); err != nil {
				return err
			}
		}
	}

	return d.refuseLeaks(ctx)
}

// guardTable is for a table that has got the columns of another, by a rename or by LIKE.
func (d *decoder) guardTable(ctx context.Context, here place, from, to debezium.TableName) error {
	present, err := d.presentVersion(ctx, here, to)
	if err != nil {
		return err
	}

	for _, column := range present.Columns {
		if err := d.events.RefuseExposure(from.String()+"."+column, "is now also", to, column); err != nil {
			return err
		}
	}
	return nil
}

// presentVersion returns what has become of the table that had a name at a place in the log.
func (d *decoder) presentVersion(ctx context.Context, at place, name debezium.TableName) (debezium.TableVersion, error) {
	catalog, err := d.describe(ctx, name)
	if err == nil && len(catalog.columns) == 0 {
		if name, err = d.lookahead.follow(ctx, at, name); err == nil {
			catalog, err = d.describe(ctx, name)
		}
	}
	if err != nil {
		return debezium.TableVersion{}, err
	}

	return debezium.TableVersion{Name: name, Columns: catalog.names()}, nil
}

// withhold marks the columns of a table from the log that may be hidden ones under other names.
func (d *decoder) withhold(ctx context.Context, name debezium.TableName, logged *description) error {
	if !d.events.HidesColumns() {
		return nil
	}

	present, err := d.presentVersion(ctx, d.position.place, name)
	for _, column := range d.events.Withheld(debezium.TableVersion{Name: name, Columns: logged.names()}, present, 0) {
		logged.columns[logged.find(column)].withheld = true
	}
	return err
}
