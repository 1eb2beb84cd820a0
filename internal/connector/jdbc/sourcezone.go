package jdbc

import (
	"context"
	"database/sql"
	"errors"
	"regexp"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// errBlurred makes a task connect again, with a fixed offset.
var errBlurred = errors.New("a TIMESTAMP column needs a new session")

func sourceOptions(c connect.Config) database.Options {
	o := database.ConfluentOptions(c)
	o.Direction = database.Reading
	o.ReadOnly = true
	o.UserSQL = userSQL(c) != "" || strings.Contains(strings.ToUpper(c.String("table.types")), "VIEW")
	return o
}

func userSQL(c connect.Config) string {
	return strings.TrimSpace(userQuery(c) + " " + withoutLimit(c.String("query.suffix")))
}

// ambiguousColumns returns the names of the columns that must be read in UTC.
func (p *poller) ambiguousColumns(columns []database.Column) (names []string, err error) {
	for _, c := range columns {
		if p.db.NeedsUTC() && p.db.IsZoned(c.Type) {
			names = append(names, c.Name)
		}
	}

	if names != nil && p.db.BlursInstants() {
		return nil, connect.Retriable(errBlurred)
	}
	return names, nil
}

// checkZone stops the task if the user's SQL may need other offsets than the one that the session has.
func (p *poller) checkZone(ctx context.Context, columns []database.Column) error {
	if _, err := p.ambiguousColumns(columns); err != nil || !p.db.ApproximatesZone() {
		return err
	}

	// The definition is empty for a user who may not see it.
	const query = "SELECT MAX(view_definition) FROM information_schema.views WHERE table_schema = ? AND table_name = ?"
	var view sql.NullString
	if err := p.db.QueryRowContext(ctx, query, p.table.Schema, p.table.Name).Scan(&view); err != nil {
		return p.db.Wrap("describe "+p.name, err)
	}

	if view.Valid && view.String == "" || convertsTimes(userSQL(p.config)+" "+view.String) {
		const (
			cause = "the session has only the current offset of its time zone, so a query or a view that converts a " +
				"TIMESTAMP of another season is an hour off"
			remedy = "load the server's time zone tables, and convert it with CONVERT_TZ(column, @@time_zone, 'ZONE')"
		)

		// This is a guess from the text, and only a connector that exists can have its loss accepted.
		if !p.env.DryRun {
			if err := p.env.Lose(connect.Loss{Position: "the times of " + p.name, Cause: cause, Remedy: remedy}); err != nil {
				return err
			}
		}

		p.env.Warn(cause+"; "+remedy, "event", "connect_zone_inexact", "source", p.name)
	}
	return nil
}

// convertsTimes reports whether MySQL's SQL seems to convert between the session's clock and other times than now.
func convertsTimes(text string) bool {
	const (
		exact      = `(?i)\(\s*(convert_tz|now|curdate|current_\w+)\b`
		converting = `(?i)\b(unix_timestamp|from_unixtime|(date|time)\w*|` +
			`hour|day\w*|week\w*|month\w*|year\w*|extract)\s*\([^)]` +
			`|\bas\s+(date|time|char)\w*\s*[()]|'\d{4}-\d\d-\d\d`
	)
	return regexp.MustCompile(converting).MatchString(regexp.MustCompile(exact).ReplaceAllString(text, "()"))
}
