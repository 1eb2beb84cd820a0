package database

import (
	"cmp"
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Names of time zones with a special meaning.
const (
	serverZone = "SERVER" // what the server and the user's own session settings choose
	localZone  = "Local"  // the worker's
)

// session is the state that each connection of a DB gets, also one that replaces a lost one.
type session struct {
	sqldriver.Connector
	// setup runs on each new connection, and then setZone, unless it is empty.
	setup   []string
	setZone string

	// zone is the time zone of NOW() and of defaults, or nil for serverZone.
	zone *time.Location
	// unnamed is set if the configuration names no zone at all.
	unnamed bool
	// offset is the fixed zone in which points in time are read and bound.
	offset *time.Location
	// ambiguous is set if the server spells points in time in a zone that repeats an hour, so that they need [DB.InUTC].
	ambiguous bool
	// blurs is set if not even that helps.
	blurs bool
	// currentOffset returns the seconds by which the zone is ahead of UTC. It is nil unless offset has to follow it.
	currentOffset func(context.Context) (int, error)
}

func newSession(all parameters, o Options) (_ *session, err error) {
	name := cmp.Or(all.zone(), o.Zone)
	s := &session{offset: time.UTC, unnamed: name == ""}
	switch {
	case s.unnamed && o.ReadOnly && !o.UserSQL: // nothing depends on the zone
		s.zone = time.UTC
	case !s.unnamed && name != serverZone:
		s.zone, err = LoadZone(name)
	}
	return s, err
}

// open returns a pool whose connections begin with some statements.
func (s *session) open(connector sqldriver.Connector, setup []string) *sql.DB {
	s.Connector = connector
	s.setup = setup
	return sql.OpenDB(s)
}

// Connect implements driver.Connector.
func (s *session) Connect(ctx context.Context) (sqldriver.Conn, error) {
	conn, err := s.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}

	for _, statement := range append(slices.Clip(s.setup), s.setZone) {
		if statement == "" {
			continue
		}
		if _, err := conn.(sqldriver.ExecerContext).ExecContext(ctx, statement, nil); err != nil {
			return nil, errors.Join(fmt.Errorf("set up the session: %w", err), conn.Close())
		}
	}
	return conn, nil
}

// FollowZone keeps the session's clock right when daylight saving time begins or ends. Call it before each unit of
// work, because it changes how times are read and bound.
func (db *DB) FollowZone(ctx context.Context) error {
	if db.session.currentOffset == nil {
		return nil
	}

	seconds, err := db.session.currentOffset(ctx)
	if err == nil && seconds != offsetAt(time.Now(), db.session.offset) {
		err = db.setMySQLOffset(ctx, seconds)
	}
	return db.Wrap("set the session's time zone", err)
}

// ZoneOf returns the time zone in which to read the values of a type of timestamps.
func (db *DB) ZoneOf(columnType string) *time.Location {
	if db.IsZoned(columnType) {
		return db.sessionOffset()
	}
	return db.Zone
}

// NeedsUTC reports whether points in time must be read and compared through [DB.InUTC].
func (db *DB) NeedsUTC() bool { return db.session.ambiguous }

// BlursInstants reports whether the points in time of a repeated hour cannot be told apart. Unlike MariaDB, MySQL
// passes them through the session's clock when they leave a subquery or a view.
func (db *DB) BlursInstants() bool { return db.session.blurs }

// ApproximatesZone reports whether the session has only the current offset of a zone that has others too.
func (db *DB) ApproximatesZone() bool { return db.session.currentOffset != nil }

// InUTC returns an expression for a point in time as a clock in UTC reads it. It is NULL for MySQL's zero date.
func (db *DB) InUTC(column string) string {
	return "TIMESTAMPADD(MICROSECOND, NULLIF(UNIX_TIMESTAMP(" + column + "), 0) * 1000000, " +
		"TIMESTAMP '1970-01-01 00:00:00')"
}

func (db *DB) sessionOffset() *time.Location {
	if db.session == nil {
		return time.UTC
	}
	return db.session.offset
}

// utcSuffix returns what makes the text of a time in UTC mean the same to a column in every session.
func (db *DB) utcSuffix(columnType string) string {
	inUTC := db.session == nil || db.session.zone == time.UTC
	if db.bindsText && !inUTC && (db.IsZoned(columnType) || columnType == "timetz") {
		return "+00"
	}
	return ""
}

// bindText keeps a time without an offset in UTC, the default of the zone's key, although the session has the server's.
func (db *DB) bindText(text string, c Column) string {
	if db.zonedType == "" || !db.IsZoned(c.Type) || db.session == nil || !db.session.unnamed {
		return text
	}

	for _, layout := range []string{time.DateTime, "2006-01-02T15:04:05", "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			return t.In(db.session.offset).Format(time.DateTime+".999999999") + db.utcSuffix(c.Type)
		}
	}
	return text
}
