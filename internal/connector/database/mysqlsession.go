package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	driver "github.com/go-sql-driver/mysql"
)

// errUnknownZone is the number of MySQL's error for a time zone or an offset that it does not know.
const errUnknownZone = 1298

// mysqlSetup returns the statements that apply the user's parameters, and then the settings that the connectors rely
// on.
func mysqlSetup(t target) (statements []string) {
	// MySQL has no limit for idle transactions alone. The pool replaces a connection before this one ends it.
	if t.options.Direction == Writing {
		statements = append(statements, fmt.Sprintf("SET wait_timeout = %d", idleLimit(t.env.Config)/time.Second))
	}

	// In a sink, the collation's character set could lack characters that the columns have.
	if name := t.parameters.get("connectionCollation"); name != "" && t.options.ReadOnly {
		statements = append(statements, "SET collation_connection = '"+name+"'")
	}
	if level := strings.ToUpper(t.parameters.get("transactionIsolation")); level != "" {
		level = strings.NewReplacer("TRANSACTION_", "", "_", " ", "-", " ").Replace(level)
		statements = append(statements, "SET SESSION TRANSACTION ISOLATION LEVEL "+level)
	}
	for _, assignments := range splitStatements(t.parameters.get("sessionVariables")) {
		statements = append(statements, "SET "+assignments)
	}
	statements = append(statements, splitStatements(t.parameters.get("initSql"))...)

	// In strict mode, a value that does not fit is an error instead of being cut. The other mode keeps the key 0.
	// Without autocommit, a source would read the same snapshot forever.
	return append(statements, "SET autocommit = 1, "+
		"sql_mode = CONCAT_WS(',', NULLIF(@@sql_mode, ''), 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO'), "+
		"sql_select_limit = 18446744073709551615, character_set_client = utf8mb4, character_set_results = utf8mb4")
}

// splitStatements splits a parameter at the semicolons outside quotes.
func splitStatements(text string) []string {
	// A URL's plus reads as a space.
	text = regexp.MustCompile(`(?i)(time_zone\s*=\s*['"]) `).ReplaceAllString(text, "$1+")

	parts := regexp.MustCompile(`(?s)(?:'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|[^;])+`).FindAllString(text, -1)
	return slices.DeleteFunc(parts, func(part string) bool { return strings.TrimSpace(part) == "" })
}

// setMySQLZone gives the session its time zone. MySQL spells a TIMESTAMP in that zone without an offset, which is
// ambiguous in the hour that repeats. So the session gets the zone's current offset, unless it runs the user's SQL,
// which may convert the times of other seasons.
func setMySQLZone(ctx context.Context, db *DB, t target) error {
	s := db.session
	if s.zone == time.UTC {
		return db.setMySQLOffset(ctx, 0)
	}

	name, offsets, err := db.findMySQLZone(ctx)
	if err != nil {
		return err
	}

	varies := slices.Min(offsets) != slices.Max(offsets)
	if varies && t.options.UserSQL && !t.options.FixedOffset && name != "" {
		s.ambiguous = true
		if err := db.QueryRowContext(ctx, "SELECT VERSION() NOT LIKE '%MariaDB%'").Scan(&s.blurs); err != nil {
			return err
		}
		return db.setMySQLZoneName(ctx, name)
	}

	err = db.setMySQLOffset(ctx, offsets[0])
	if refusal, ok := errors.AsType[*driver.MySQLError](err); ok && refusal.Number == errUnknownZone {
		t.env.Warn("the server refuses the time zone's offset, so NOW() and defaults use UTC",
			"event", "connect_zone_inexact", "offset", formatOffset(offsets[0]))
		return db.setMySQLOffset(ctx, 0)
	}
	if err != nil || !varies {
		return err
	}

	s.currentOffset = func(ctx context.Context) (seconds int, err error) {
		if s.zone != nil {
			return offsetAt(time.Now(), s.zone), nil
		}
		err = db.QueryRowContext(ctx, "SELECT "+mysqlOffset("UTC_TIMESTAMP()", name)).Scan(&seconds)
		return seconds, err
	}
	return nil
}

// findMySQLZone returns the server's name for the session's zone, or "" if it has none. It also returns the zone's
// offsets: the current one, and those of the last winters and summers.
func (db *DB) findMySQLZone(ctx context.Context) (name string, offsets []int, err error) {
	const years = 10

	now := time.Now().UTC()
	times := []time.Time{now}
	for i := range 2 * years {
		times = append(times, time.Date(now.Year(), time.July-time.Month(6*i), 15, 0, 0, 0, 0, time.UTC))
	}

	if err := db.QueryRowContext(ctx, "SELECT @@time_zone").Scan(&name); err != nil {
		return "", nil, err
	}
	own, err := db.mysqlOffsets(ctx, name, times)
	if db.session.zone == nil && err == nil && own == nil {
		err = fmt.Errorf("the server cannot convert times to its zone %s; set %s", name, keyTimezone)
	}
	if db.session.zone == nil || err != nil {
		return name, own, err
	}

	for _, t := range times {
		offsets = append(offsets, offsetAt(t, db.session.zone))
	}
	if slices.Equal(own, offsets) {
		return name, offsets, nil
	}

	name = regionOf(db.session.zone)
	known, err := db.mysqlOffsets(ctx, name, times[:1])
	if known == nil {
		name = ""
	}
	return name, offsets, err
}

// mysqlOffsets returns a zone's offsets in seconds, or nil if the server does not know it.
func (db *DB) mysqlOffsets(ctx context.Context, zone string, times []time.Time) (offsets []int, err error) {
	var expressions []string
	for _, t := range times {
		expressions = append(expressions, mysqlOffset("'"+t.Format(time.DateTime)+"'", zone))
	}

	var list sql.NullString
	query := "SELECT CONCAT_WS(' ', " + strings.Join(expressions, ", ") + ")"
	if err := db.QueryRowContext(ctx, query).Scan(&list); err != nil {
		return nil, err
	}

	for text := range strings.FieldsSeq(list.String) {
		seconds, err := strconv.Atoi(text)
		if err != nil {
			return nil, err
		}
		offsets = append(offsets, seconds)
	}
	return offsets, nil
}

func mysqlOffset(utc, zone string) string {
	return fmt.Sprintf("TIMESTAMPDIFF(SECOND, %[1]s, CONVERT_TZ(%[1]s, '+00:00', %[2]s))", utc, quoteZone(zone))
}

func quoteZone(name string) string {
	return "'" + strings.NewReplacer("'", "", `\`, "").Replace(name) + "'"
}

func (db *DB) setMySQLOffset(ctx context.Context, seconds int) error {
	if err := db.setMySQLZoneName(ctx, formatOffset(seconds)); err != nil {
		return err
	}

	db.session.offset = time.FixedZone("", seconds)
	return nil
}

func (db *DB) setMySQLZoneName(ctx context.Context, name string) error {
	statement := "SET time_zone = " + quoteZone(name)
	if _, err := db.ExecContext(ctx, statement); err != nil {
		return err
	}

	db.session.setZone = statement
	return nil
}
