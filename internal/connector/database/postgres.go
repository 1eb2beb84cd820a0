package database

import (
	"cmp"
	"database/sql"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/columntype"
)

// applicationName is what the connectors' sessions are called by default.
const applicationName = "klamm-connect"

func postgres() *Dialect {
	return &Dialect{
		Name: "PostgreSQL", open: openPostgres, classify: classifyPostgres, typeOf: serverType, onConflict: standardOnConflict,
		checkSecurity:    func(t target) error { return t.security.CheckPostgres() },
		transactionLists: []TransactionList{postgresTransactions},
		findBlindSpot:    postgresBlindSpot,
		checkDeferred:    checkPostgresDeferred,
		limitIdle:        "SET LOCAL idle_in_transaction_session_timeout = %d", // a pooler passes no local setting on

		quote: `"`, checkName: namesUpTo(63),
		hasSchemas: true, hasRights: true, numbered: true, bindsText: true, zonedType: "timestamptz",
		types: map[string]string{
			"int8": "SMALLINT", "int16": "SMALLINT", "int32": "INTEGER", "int64": "BIGINT", "float32": "REAL", "float64": "DOUBLE PRECISION",
			"boolean": "BOOLEAN", "string": "TEXT", "bytes": "BYTEA",
			connect.DecimalName: "DECIMAL", connect.DateName: "DATE", connect.TimeName: "TIME", connect.TimestampName: "TIMESTAMP",
		},
		logicalTypes: map[string]string{
			string(kindDate): "DATE", string(kindTime): "TIME", string(kindZonedTime): "TIMETZ", string(kindDuration): "INTERVAL",
			string(kindTimestamp): "TIMESTAMP", string(kindZonedTimestamp): "TIMESTAMPTZ",
			bitsName: "VARBIT", jsonName: "JSON", uuidName: "UUID", xmlName: "XML", anyScaleName: "DECIMAL",
			columntype.Interval: "INTERVAL", pointName: "POINT", geometryName: "GEOMETRY", geographyName: "GEOGRAPHY",
		},
		keys:     postgresKeys(),
		verbatim: "%s::text",
		nowQuery: `SELECT floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint`,
		tablesQuery: `SELECT n.nspname, c.relname,
				CASE c.relkind WHEN 'v' THEN 'VIEW' WHEN 'm' THEN 'MATERIALIZED VIEW'
					WHEN 'p' THEN 'PARTITIONED TABLE' WHEN 'f' THEN 'FOREIGN TABLE' ELSE 'TABLE' END
			FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
			WHERE c.relkind IN ('r', 'p', 'f', 'v', 'm') AND NOT c.relispartition
				AND n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'
			ORDER BY 1, 2`,
		columnsQuery: `SELECT a.attname, coalesce(base.typname, t.typname),
				format_type(coalesce(base.oid, t.oid), CASE WHEN base.oid IS NULL THEN a.atttypmod ELSE t.typtypmod END), NOT a.attnotnull,
				EXISTS (SELECT FROM pg_index i WHERE i.indrelid = a.attrelid AND i.indisprimary AND a.attnum = ANY (i.indkey))
			FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid LEFT JOIN pg_type base ON base.oid = t.typbasetype
			WHERE a.attrelid = to_regclass(concat_ws('.', quote_ident(nullif($1, '')), quote_ident($2)))
				AND a.attnum > 0 AND NOT a.attisdropped
			ORDER BY a.attnum`,
	}
}

func openPostgres(t target) (*sql.DB, error) {
	config, err := postgresConfig(t)
	if err != nil {
		return nil, err
	}

	config.RuntimeParams["client_encoding"] = "UTF8"
	delete(config.RuntimeParams, "timezone")
	if t.session.zone != nil {
		config.RuntimeParams["timezone"] = postgresZone(t.session.zone)
	}

	// A server may be set to round floats, or to spell bytes in an old way. PgBouncer refuses both as startup parameters.
	const exact = `SELECT set_config(name, CASE name WHEN 'bytea_output' THEN 'hex' ELSE max_val END, false) FROM pg_settings
		WHERE name = 'bytea_output' AND setting <> 'hex' OR name = 'extra_float_digits' AND setting NOT IN ('1', '2', '3')`
	return t.session.open(copyConnector{stdlib.GetConnector(*config)}, []string{exact}), nil
}

// postgresZone returns PostgreSQL's name for a time zone. Its offsets count westwards.
func postgresZone(zone *time.Location) string {
	seconds := offsetAt(time.Now(), zone)
	return cmp.Or(regionOf(zone), "<"+formatOffset(seconds)+">"+formatOffset(-seconds))
}

// PostgresConfig returns the driver's settings for a URL that has the parameters of Java's driver. Those about security are
// in security, which it consumes.
func PostgresConfig(env connect.Env, u *url.URL, security *Security, user, password string) (*pgx.ConnConfig, error) {
	given := readParameters(connect.Config{}, u)
	return postgresConfig(target{env: env, url: u, security: security, parameters: given, user: user, password: password})
}

// IsPostgresOutage reports whether an error from PostgreSQL's driver may end by itself.
func IsPostgresOutage(err error) bool { return classifyPostgres(err) == outage }

func postgresConfig(t target) (*pgx.ConnConfig, error) {
	settings, err := t.security.postgresSettings(t.url.Host)
	if err != nil {
		return nil, err
	}
	if err := checkPostgresFiles(t.env, settings); err != nil {
		return nil, err
	}

	given := t.parameters
	for java, name := range map[string]string{"currentSchema": "search_path", "options": "options"} {
		if given.get(java) != "" {
			settings.Set(name, given.get(java))
		}
	}

	switch fold(given.get("targetServerType")) {
	case "primary", "master":
		settings.Set("target_session_attrs", "primary")
	case "secondary", "slave":
		settings.Set("target_session_attrs", "standby")
	case "prefersecondary", "preferslave":
		settings.Set("target_session_attrs", "prefer-standby")
	case "":
		// After a failover, the first host of a list may be a standby.
		if t.options.Direction == Writing && strings.Contains(t.url.Host, ",") {
			settings.Set("target_session_attrs", "primary")
		}
	}

	u := url.URL{Scheme: "postgres", Host: t.url.Host, Path: t.url.Path, RawQuery: strings.ReplaceAll(settings.Encode(), "+", "%20")}
	config, err := pgx.ParseConfig(u.String())
	if err != nil {
		return nil, cmp.Or(errors.Unwrap(err), errors.New("PostgreSQL's driver cannot use the URL; check its parameters"))
	}
	config.User, config.Password, config.ConnectTimeout = cmp.Or(t.user, config.User), t.password, connectTimeout
	config.RuntimeParams["application_name"] = cmp.Or(given.get("ApplicationName"), applicationName)
	config.RuntimeParams["timezone"], config.RuntimeParams["datestyle"] = "UTC", "ISO"
	// Without prepared statements, a changed table needs no new plan, and PgBouncer works in every mode.
	config.DefaultQueryExecMode = pgx.QueryExecModeExec

	watchPostgres(config, t.env)
	return config, nil
}

func classifyPostgres(err error) errorClass {
	if isUntrusted(err) {
		return failure
	}

	refusal, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return outage
	}
	is := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(refusal.Code, prefix) })
	}
	switch {
	// A key twice, a bad value, a constraint, a view's check, too large for an index, too deeply nested, a trigger's exception.
	case is("21", "22", "23", "44", "54000", "54001", "P0"):
		return badRow
	case IsPolicyRefusal(err):
		return badRow
	case is("42701", "54011"): // a column twice or with a system column's name, too many columns
		return badDefinition
	// The connection, a standby, a pause in a transaction, a deadlock, resources, a lock, a shutdown, I/O.
	case is("08", "25006", "25P03", "40", "53", "55P03", "57", "58"):
		return outage
	case refusal.Routine == "exec_stmt_raise" && !is("28", "42"): // a trigger may choose any code; these two are about rights
		return badRow
	}
	return failure
}
