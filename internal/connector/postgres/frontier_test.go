package postgres_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
)

const ledger = "CREATE TABLE ledger (id int PRIMARY KEY, amount int, other int NOT NULL); INSERT INTO ledger VALUES (1, 1, 1)"

// ledgerChange is some DDL, with a new task after each step.
type ledgerChange struct {
	want  string
	steps []string
}

func ledgerChanges() map[string]ledgerChange {
	const copied = "reloading began replaced ended"
	const alter, index = "ALTER TABLE ledger ", "CREATE UNIQUE INDEX i ON ledger (other);"

	return map[string]ledgerChange{
		"new column":     {"", []string{alter + "ADD note text"}},
		"other column":   {"", []string{alter + "DROP amount", alter + "ADD note text"}},
		"same name":      {copied, []string{alter + "DROP amount", alter + "ADD amount int"}},
		"at once":        {copied, []string{alter + "DROP amount, ADD amount int"}},
		"swapped":        {copied, []string{alter + "DROP amount;" + alter + "RENAME COLUMN other TO amount"}},
		"truncated":      {"", []string{"TRUNCATE ledger"}},
		"new index":      {"", []string{"CREATE UNIQUE INDEX i ON ledger (other)"}},
		"other key":      {"differs " + copied, []string{alter + "DROP CONSTRAINT ledger_pkey, ADD PRIMARY KEY (other)"}},
		"wider key":      {"differs " + copied, []string{alter + "DROP CONSTRAINT ledger_pkey, ADD PRIMARY KEY (id, other)"}},
		"same key":       {"", []string{alter + "DROP CONSTRAINT ledger_pkey, ADD PRIMARY KEY (id)"}},
		"no key":         {"differs", []string{alter + "DROP CONSTRAINT ledger_pkey"}},
		"full identity":  {"", []string{alter + "REPLICA IDENTITY FULL"}},
		"no identity":    {"differs", []string{alter + "REPLICA IDENTITY NOTHING"}},
		"index identity": {"differs", []string{index + alter + "REPLICA IDENTITY USING INDEX i"}},
	}
}

func TestTheFrontierMovesOnlyAfterAWholeTransaction(t *testing.T) {
	for name, crashes := range map[string]bool{"running": false, "crashing": true} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, "max.batch.size=2")
			f.exec(ledger)
			f.Drain()
			f.exec("BEGIN; INSERT INTO ledger VALUES (2, 0, 2), (3, 0, 3); INSERT INTO ledger VALUES (4, 0, 4); COMMIT",
				"INSERT INTO ledger VALUES (5, 0, 5), (6, 0, 6), (7, 0, 7), (8, 0, 8)")

			for count := 0; count < 7; {
				written := len(f.Poll())
				count += written
				if crashes && written > 0 {
					f.Crash()
				}
			}
			f.Drain()

			if got := fmt.Sprint(slices.DeleteFunc(f.Boundaries, func(n int) bool { return n == 0 })); got != "[1 4 8]" {
				t.Errorf("the frontier was after the records %s", got)
			}
		})
	}
}

func TestOnlyASnapshotOfAllRowsReplacesATable(t *testing.T) {
	const signal = `{"id": "1", "type": "execute-snapshot", "data": {` +
		`"data-collections": [".*ledger"], "additional-condition": %q}}`

	for _, c := range []struct{ skipped, condition, first, second string }{
		{"t", "", "loading began replaced ended", "reloading began replaced ended"},
		{"t", "id > 0", "loading began replaced ended", "reloading ended"},
		{"d", "", "loading began copied ended", "reloading began copied ended"},
	} {
		t.Run(c.second, func(t *testing.T) {
			f := newFixture(t, "skipped.operations="+c.skipped)
			f.exec(ledger)
			f.Drain()
			f.Reports("ledger", c.first)

			f.Signal(fmt.Sprintf(signal, c.condition))
			f.DrainSnapshots()
			f.Reports("ledger", c.second)
		})
	}
}

func TestATableThatJoinsTheFiltersIsCopied(t *testing.T) {
	f := newFixture(t, "table.include.list=.*first")
	f.exec("CREATE TABLE first (id int PRIMARY KEY); INSERT INTO first VALUES (1)")
	f.exec("CREATE TABLE vacant (id int PRIMARY KEY)", ledger)
	f.Drain()
	f.Crash()

	f.Set("table.include.list=.*first,.*ledger,.*vacant")
	f.Expect(append(f.Poll(), f.DrainSnapshots()...), "r[1 1 1]")
	f.Reports("ledger", "reloading began replaced ended")

	f.Crash()
	f.Expect(append(f.Poll(), f.DrainSnapshots()...), "")
}

func TestReadersLearnOfDDLThatChangesTheCopy(t *testing.T) {
	for name, c := range ledgerChanges() {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, "klamm.unlogged.changes=warn")
			f.exec(ledger)
			f.Drain()
			f.TableEvents = nil

			for _, step := range c.steps {
				f.Crash()
				f.exec(step)
				f.Poll()
				f.DrainSnapshots()
			}
			f.Reports("ledger", c.want)
		})
	}
}

func TestASnapshotDoesNotEndANoticeWhoseCauseRemains(t *testing.T) {
	const (
		signal = `{"id": "1", "type": "execute-snapshot", "data": {"data-collections": [".*ledger"]}}`
		nan    = "ALTER TABLE ledger ADD price numeric(9, 2); UPDATE ledger SET price = 'NaN'"
	)

	for name, c := range map[string]struct {
		cause, change string
		remains       bool
	}{
		"NaN":              {nan, "UPDATE ledger SET amount = 2", true},
		"corrected NaN":    {nan, "UPDATE ledger SET price = 2", false},
		"generated column": {"ALTER TABLE ledger ADD twice int GENERATED ALWAYS AS (2 * id) STORED", "UPDATE ledger SET amount = 2", true},
		"child table":      {"CREATE TABLE child (PRIMARY KEY (id)) INHERITS (ledger)", "UPDATE ledger SET amount = 2", true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, "event.converting.failure.handling.mode=warn", "klamm.unlogged.changes=warn")
			if f.hasVersion(18) { // it publishes stored columns
				c.cause = strings.Replace(c.cause, "STORED", "VIRTUAL", 1)
			}

			f.exec(ledger, c.cause)
			f.Drain()
			f.exec(c.change)
			f.Drain()

			f.Signal(signal)
			f.DrainSnapshots()

			var began, differs time.Time
			for _, e := range f.TableEvents {
				switch {
				case e.Table.Name != "ledger":
				case e.Kind == connect.TableCopyBegan:
					began = e.Time
				case e.Kind == connect.TableDiffers:
					differs = e.Time
				}
			}

			if differs.IsZero() || differs.After(began) != c.remains {
				t.Errorf("the last copy began at %v, and the table last differed at %v", began, differs)
			}
		})
	}
}

func TestTheWorkerLearnsOfAnotherFamilyOfTypes(t *testing.T) {
	f := newFixture(t)
	f.exec(ledger, "ALTER TABLE ledger ADD day date")
	families := func() (last map[string]string) {
		f.exec("UPDATE ledger SET other = other + 1")
		f.Drain()
		for _, e := range f.TableEvents {
			if e.Kind == connect.TableTyped && e.Table.Name == "ledger" {
				last = e.Families
			}
		}
		return last
	}

	if got := fmt.Sprint(families()); got != "map[amount:number day:date id:number other:number]" {
		t.Error(got)
	}

	f.exec("ALTER TABLE ledger ALTER day TYPE timestamp, ALTER amount TYPE text, ALTER other TYPE numeric")
	if got := fmt.Sprint(families()); got != "map[amount:text day:timestamp id:number other:number]" {
		t.Error(got)
	}
}
