package postgres_test

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/connector/postgres"
)

const cards = `CREATE TABLE cards (id int PRIMARY KEY, number text); INSERT INTO cards VALUES (1, 'CARD');
	CREATE TABLE phones (id int PRIMARY KEY, number text)`

func TestWhatWouldHideNothingIsRefused(t *testing.T) {
	for setting, want := range map[string]string{
		"column.exclude.list=cards.number":                        "matches no column",
		"column.exclude.list=public.cards.number,public.cards.cv": `"public.cards.cv"`,
		"column.mask.with.4.chars=public.card.number":             "matches no column",
		"column.truncate.to.4.chars=number":                       "matches no column",
		"table.exclude.list=cards":                                "matches no table",
		"table.exclude.list=public.parts":                         "matches no table",
		"schema.exclude.list=pubic":                               "matches no schema",
		"column.exclude.list=public.cards.id":                     "message.key.columns",
		"column.exclude.list=public.(parts|cards).n.*":            "public.parts_1.name",
		"column.mask.with.4.chars=public.parts_1.name " + viaRoot: "public.parts.name",
	} {
		t.Run(setting, func(t *testing.T) {
			f := newFixture(t, strings.Fields(setting)...)
			f.exec(cards, parts)
			f.Fails(postgres.Source{}.Check(f.Ctx, f.Env()), want)
			f.Fails(f.Open(f.Env()), want)
		})
	}
}

func TestAPatternMayBeForAFutureColumn(t *testing.T) {
	f := newFixture(t, "column.exclude.list=public.items.ssn", "klamm.optional.patterns=public.items.ssn")
	f.exec(items)
	f.OK(postgres.Source{}.Check(f.Ctx, f.Env()))
	f.Drain()

	f.exec("ALTER TABLE items ADD ssn text", "INSERT INTO items VALUES (1, 'a', 'secret')")
	f.Expect(f.Drain(), "c[1 a]")

	f.exec("ALTER TABLE items RENAME ssn TO tax", "UPDATE items SET name = 'b'")
	f.Expect(f.Stops("public.items.ssn was renamed to public.items.tax"), "")
}

func TestARenameNeverPublishesAHiddenColumn(t *testing.T) {
	const rename, insert = "ALTER TABLE cards RENAME number TO pan;", "INSERT INTO cards VALUES (2, 'CARD');"

	for name, c := range map[string]struct{ setting, change, remedy string }{
		"excluded": {"column.exclude.list=public.cards.number", rename + insert, "column.exclude.list=public.cards.pan"},
		"masked": {
			"column.mask.with.1.chars=public.cards.number", rename + insert, "column.mask.with.1.chars=public.cards.pan",
		},
		"wildcard": {"column.exclude.list=.*number", rename + insert, "column.exclude.list=.*number,.*pan"},
		"added again": {
			"column.exclude.list=public.cards.number", rename + "ALTER TABLE cards ADD number text;" + insert,
			"column.exclude.list=public.cards.(number|pan)",
		},
		"table": {
			"column.exclude.list=public.(cards|phones).number",
			"ALTER TABLE cards RENAME TO pans; INSERT INTO pans VALUES (2, 'CARD')",
			"column.exclude.list=public.pans.number",
		},
		"renamed back": {
			"column.exclude.list=public.cards.number", rename + insert + "ALTER TABLE cards RENAME pan TO number", "",
		},
		"dropped": {"column.exclude.list=.*number", rename + insert + "ALTER TABLE cards DROP pan", ""},
	} {
		for state, isDown := range map[string]bool{"running": false, "down": true} {
			t.Run(name+"/"+state, func(t *testing.T) {
				f := newFixture(t, c.setting)
				f.exec(cards)
				f.Hides(f.Drain(), "CARD")
				if isDown {
					f.Crash()
				}

				// The log still has the old name when the user replaces the pattern.
				f.exec("INSERT INTO cards VALUES (3, 'CARD')", c.change)
				if c.remedy != "" {
					f.Hides(f.Stops("hidden column public.cards.number"), "CARD")
					f.Set(c.remedy)
				}
				f.Hides(f.DrainSnapshots(), "CARD")
			})
		}
	}
}

func TestAnExcludedTableIsNotPublishedUnderANewName(t *testing.T) {
	for _, mode := range []string{filtered, allTables} {
		f := newFixture(t, mode, "table.exclude.list=public.cards")
		f.exec(cards)
		f.Drain()

		f.exec("ALTER TABLE cards RENAME TO pans; INSERT INTO pans VALUES (2, 'CARD')")
		f.Expect(f.Stops("table.exclude.list"), "")
	}
}

func TestAColumnThatIsNoLongerHiddenIsCopied(t *testing.T) {
	f := newFixture(t, "column.exclude.list=public.cards.number")
	f.exec(cards)
	f.Expect(f.Drain(), "r[1]")

	f.Crash()
	f.Set("column.exclude.list=")
	f.Expect(f.Until(1), "r[1 CARD]")
}
