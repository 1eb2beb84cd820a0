package mysql_test

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/connector/mysql"
)

const cards = `CREATE TABLE cards (id int PRIMARY KEY, number text); INSERT INTO cards VALUES (1, 'CARD');
	CREATE TABLE phones (id int PRIMARY KEY, number text)`

func (f *fixture) setInDatabase(setting string) { f.Set(strings.ReplaceAll(setting, "$DB", f.name)) }

func TestWhatWouldHideNothingIsRefused(t *testing.T) {
	for setting, want := range map[string]string{
		"column.exclude.list=cards.number":         "matches no column",
		"column.mask.with.4.chars=$DB.card.number": "matches no column",
		"table.exclude.list=cards":                 "matches no table",
		"column.exclude.list=$DB.cards.id":         "message.key.columns",
	} {
		t.Run(setting, func(t *testing.T) {
			f := newFixture(t)
			f.setInDatabase(setting)
			f.exec(cards)
			f.Fails(mysql.Source{}.Check(f.Ctx, f.Env()), want)
			f.Expect(f.Stops(want), "")
		})
	}
}

func TestStatementsAreNotPublishedBesideHiddenColumns(t *testing.T) {
	properties := map[string]string{
		"database.hostname": "h", "database.user": "u", "database.server.id": "7", "topic.prefix": "p",
		"include.query": "true", "column.exclude.list": "a.b.c",
	}
	if _, err := (mysql.Source{}).Definition().Parse(properties); err == nil || !strings.HasPrefix(err.Error(), "include.query") {
		t.Errorf("got %v", err)
	}
}

func TestARenameNeverPublishesAHiddenColumn(t *testing.T) {
	const rename, insert = "ALTER TABLE cards RENAME COLUMN number TO pan;", "INSERT INTO cards VALUES (2, 'CARD')"
	const both = "column.exclude.list=.*(number|pan)"

	for name, c := range map[string]struct{ setting, change, remedy string }{
		"excluded":    {"column.exclude.list=$DB.cards.number", rename + insert, "column.exclude.list=$DB.cards.pan"},
		"masked":      {"column.mask.with.1.chars=$DB.cards.number", rename + insert, "column.mask.with.1.chars=$DB.cards.pan"},
		"changed":     {"column.exclude.list=.*number", "ALTER TABLE cards CHANGE NUMBER pan varchar(9);" + insert, both},
		"added again": {"column.exclude.list=.*number", rename + insert + "; ALTER TABLE cards ADD number text", both},
		"renamed back": {
			"column.exclude.list=.*number", rename + insert + "; ALTER TABLE cards RENAME COLUMN pan TO number", both,
		},
		"like": {
			"column.exclude.list=$DB.cards.number",
			"CREATE TABLE _cards_gho LIKE cards; INSERT INTO _cards_gho SELECT * FROM cards", both,
		},
		"table": {
			"column.exclude.list=$DB.(cards|phones).number", "RENAME TABLE cards TO pans; INSERT INTO pans VALUES (2, 'CARD')",
			"column.exclude.list=$DB.pans.number",
		},
	} {
		for state, isDown := range map[string]bool{"running": false, "down": true} {
			t.Run(name+"/"+state, func(t *testing.T) {
				f := newFixture(t)
				f.setInDatabase(c.setting)
				f.exec(cards)
				f.Hides(f.Drain(), "CARD")
				if isDown {
					f.Crash()
				}

				// The log still has the old name when the user replaces the pattern.
				f.exec("INSERT INTO cards VALUES (3, 'CARD')", c.change)
				f.Hides(f.Stops("column"), "CARD")
				f.setInDatabase(c.remedy)
				f.Hides(f.DrainSnapshots(), "CARD")
			})
		}
	}
}
