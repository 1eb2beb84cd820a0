// Package database connects to PostgreSQL, MySQL, MariaDB and SQLite by their JDBC URLs, and hides how their SQL differs.
package database

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
)

// connectTimeout limits the attempt to open a connection.
const connectTimeout = 30 * time.Second

// The keys that say how to reach a database.
const (
	keyURL      = "connection.url"
	keyUser     = "connection.user"
	keyPassword = "connection.password"
	keyTimezone = "db.timezone"
	keyQuote    = "quote.sql.identifiers"
)

// driverPrefix begins the keys that Confluent's connectors pass to the driver as parameters.
const driverPrefix = "connection."

// LoginKeys returns the keys that say where a database is and how to log in.
func LoginKeys(userKey string) []connect.Key {
	return []connect.Key{
		{
			// It is no KeyPassword, so that users can see the host. The worker hides the passwords in any URL.
			Name: keyURL, Required: true, Importance: connect.High,
			Validate: func(text string) error { _, _, err := parseURL(text); return err },
			Doc:      "jdbc:postgresql://HOST/DATABASE, jdbc:mysql://HOST/DATABASE, jdbc:mariadb://HOST/DATABASE or jdbc:sqlite:FILE.",
		},
		{Name: userKey, Importance: connect.High, Doc: "The database user."},
		{Name: keyPassword, Type: connect.KeyPassword, Importance: connect.High, Doc: "The user's password."},
		SilenceKey(),
	}
}

// ZoneKey returns a key for [Options.Zone].
func ZoneKey(name string) connect.Key {
	return connect.Key{
		Name: name,
		Doc: "The time zone of timestamps that the database stores without one, and of the session. " +
			"By default, such timestamps are in UTC, and the session has the server's zone.",
		Validate: func(zone string) error { _, err := LoadZone(zone); return err },
	}
}

// Keys returns the keys that Open reads, and Confluent's other keys for a connection.
func Keys() []connect.Key {
	return append(LoginKeys(keyUser), []connect.Key{
		ZoneKey(keyTimezone),
		{
			Name: keyQuote, Default: "always", Values: []string{"always", "never"},
			Doc: "With never, the database's rules for unquoted names apply: PostgreSQL uses lower case.",
		},
		{Name: "dialect.name", Importance: connect.Low, Doc: "Has no effect: the URL decides the dialect."},
		{Name: "connection.attempts", Importance: connect.Low, Doc: "Has no effect: errors.retry.timeout limits the retries."},
		{Name: "connection.backoff.ms", Importance: connect.Low, Doc: "Has no effect: errors.retry.delay.max.ms limits the pause."},
	}...)
}

// CheckUndefined is the [connect.Definition.CheckUndefined] of a connector that has Keys.
func CheckUndefined(name, value string) (used bool, err error) {
	if hasRule(name) {
		return true, nil
	}
	return PassToDriver(driverPrefix)(name, value)
}

// Validate refuses the parameters about security that cannot take effect, in the URL and in keys.
func Validate(config connect.Config) error {
	dialect, u, err := parseURL(config.String(keyURL))
	if err != nil {
		return &connect.KeyError{Key: keyURL, Reason: err.Error()}
	}

	t := newTarget(connect.Env{Config: config}, u, keyUser)
	return dialect.checkSecurity(t)
}

// DB is a connection to a database, which is opened again after it was lost.
type DB struct {
	*sql.DB
	*Dialect
	// Zone is the time zone of timestamps that have none.
	Zone     *time.Location
	unquoted bool
	logical  bool
	session  *session
	env      connect.Env
	ignored  []*ignoredParameter
	// zeroDates says what becomes of MySQL's zero date, and unit is that of SQLite's numeric times, or zero to guess it.
	zeroDates string
	unit      time.Duration
	// writesInBulk is set by EnableBulk.
	writesInBulk bool
}

// Options are the settings for which connectors have different keys.
type Options struct {
	// UserKey is the key that holds the user's name.
	UserKey string
	// Zone names the time zone of timestamps that have none, and of the session. Empty means UTC, and the server's.
	Zone string
	// Unquoted applies the database's rules for names without quotes.
	Unquoted bool
	// LogicalTypes gives new columns the types that Debezium's logical types mean, and not those that encode them.
	LogicalTypes bool
	// Direction chooses the parameters to warn of and to check. With zero, there are none.
	Direction Direction
	// ReadOnly keeps SQLite from creating or changing its file.
	ReadOnly bool
	// UserSQL says that the connection reads the user's queries or views, which may depend on the session's time zone.
	UserSQL bool
	// FixedOffset keeps points in time exact where [DB.BlursInstants] would be true, at the price of [DB.ApproximatesZone].
	FixedOffset bool
}

// ConfluentOptions returns the options in the keys of [Keys].
func ConfluentOptions(c connect.Config) Options {
	return Options{UserKey: keyUser, Zone: c.String(keyTimezone), Unquoted: c.String(keyQuote) == "never"}
}

// target is what a dialect needs to connect.
type target struct {
	env            connect.Env
	url            *url.URL
	user, password string
	security       *Security
	parameters     parameters
	options        Options
	session        *session
}

func newTarget(env connect.Env, u *url.URL, userKey string) target {
	t := target{
		env:      env,
		url:      u,
		user:     cmp.Or(env.Config.String(userKey), u.Query().Get("user")),
		password: cmp.Or(env.Config.String(keyPassword), u.Query().Get("password")),
		security: ReadSecurity(env.Config, nil, driverPrefix),

		parameters: readParameters(env.Config, u),
	}
	t.security.addURL(u.Query())
	return t
}

// Open connects to the database in the connector's configuration.
func Open(ctx context.Context, env connect.Env, readOnly bool) (*DB, error) {
	o := ConfluentOptions(env.Config)
	o.ReadOnly = readOnly
	return OpenWith(ctx, env, o)
}

// OpenWith is like Open for a connector that has only [LoginKeys].
func OpenWith(ctx context.Context, env connect.Env, o Options) (*DB, error) {
	dialect, u, err := parseURL(env.Config.String(keyURL))
	if err != nil {
		return nil, &connect.KeyError{Key: keyURL, Reason: err.Error()}
	}
	db := &DB{Dialect: dialect, env: env, unquoted: o.Unquoted, logical: o.LogicalTypes}
	if db.Zone, err = LoadZone(o.Zone); err != nil {
		return nil, err
	}

	t := newTarget(env, u, o.UserKey)
	t.options = o
	db.ignored = t.parameters.removeIgnored(u.Scheme, o.Direction)
	db.warnOfParameters()

	if t.session, err = newSession(t.parameters, o); err != nil {
		return nil, err
	}
	db.session = t.session
	db.zeroDates = fold(t.parameters.get("zeroDateTimeBehavior"))
	db.unit = sqliteUnit(t.parameters)

	if db.DB, err = dialect.open(t); err != nil {
		return nil, fmt.Errorf("%s: %w", keyURL, err)
	}
	db.SetMaxOpenConns(1)
	if u.Scheme != "sqlite" {
		// After a failover, the old server may go on answering, and only a new connection follows the address.
		db.SetConnMaxLifetime(SilenceTimeout(env.Config))
	}
	if err := Ping(ctx, db.DB); err != nil {
		_ = db.Close()
		return nil, db.Wrap(fmt.Sprintf("connect to %s at %s", dialect.Name, u.Host+u.Path), ExplainConnect(err, o.UserKey, keyPassword))
	}

	if dialect.setZone != nil {
		if err := dialect.setZone(ctx, db, t); err != nil {
			_ = db.Close()
			return nil, db.Wrap("set the session's time zone", err)
		}
	}
	return db, nil
}

// Disconnect closes the connection, which must be idle. The next statement opens another, and so reaches the server to which
// the address leads by then.
func (db *DB) Disconnect() {
	db.SetMaxIdleConns(0)
	db.SetMaxIdleConns(1)
}

// BeginWrite begins a transaction that the server ends, with its locks, if the client falls silent in it.
func (db *DB) BeginWrite(ctx context.Context) (*sql.Tx, error) {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil || db.limitIdle == "" {
		return tx, err
	}

	settings := fmt.Sprintf(db.limitIdle, idleLimit(db.env.Config).Milliseconds())
	if db.writesInBulk {
		settings += "; " + readArrayNulls
	}

	if _, err := tx.ExecContext(ctx, settings); err != nil {
		_ = tx.Rollback()
		return nil, err
	}
	return tx, nil
}

// Select runs a query whose values must keep all their digits.
func (db *DB) Select(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	if !db.roundsText {
		return db.QueryContext(ctx, query, args...)
	}

	statement, err := db.PrepareContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer statement.Close() // takes effect when the rows are closed
	return statement.QueryContext(ctx, args...)
}

// Wrap says what has failed, and marks an outage as retriable. It returns nil for nil.
func (db *DB) Wrap(action string, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("%s: %w", action, ExplainLoss(explainDenial(err)))
	if db.classify(err) == outage {
		return connect.Retriable(err)
	}
	return err
}

// IsBadRow reports whether the database has refused a statement because of its values.
func (db *DB) IsBadRow(err error) bool { return err != nil && db.classify(err) == badRow }

// IsBadDefinition reports whether the database has refused to create or change a table because of the names or the number of
// its columns, or the size of its key or its rows.
func (db *DB) IsBadDefinition(err error) bool {
	return db.IsBadRow(err) || err != nil && db.classify(err) == badDefinition
}

// Fold returns a name as the database stores it.
func (db *DB) Fold(name string) string {
	if db.unquoted && !db.ignoresCase {
		return strings.ToLower(name)
	}
	return name
}

// Now returns the time on the database's clock.
func (db *DB) Now(ctx context.Context) (time.Time, error) {
	var millis int64
	err := db.QueryRowContext(ctx, db.nowQuery).Scan(&millis)
	return time.UnixMilli(millis), db.Wrap("read the database's clock", err)
}
