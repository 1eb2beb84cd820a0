package pgwire

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/klamm/klamm/internal/process/version"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// serverVersion tells clients which of Postgres's catalog queries to send.
const serverVersion = "15.0 (Klamm " + version.Current + ")"

// The parameters that have an effect.
const (
	applicationName  = "application_name"
	statementTimeout = "statement_timeout"
	readOnly         = "transaction_read_only"
	defaultReadOnly  = "default_transaction_read_only"
)

// maxApplicationNameBytes limits application_name.
const maxApplicationNameBytes = 1000

// reportedParameters are sent at the start.
var reportedParameters = []string{
	"server_version", "server_encoding", "client_encoding", "DateStyle", "IntervalStyle", "TimeZone", "integer_datetimes",
	"standard_conforming_strings", "application_name", "session_authorization", "is_superuser",
}

func defaultParameters(user, application string) map[string]string {
	return map[string]string{
		"server_version": serverVersion, "server_version_num": "150000", "server_encoding": "UTF8", "client_encoding": "UTF8",
		"datestyle": "ISO, MDY", "intervalstyle": "postgres", timeZone: "UTC", "integer_datetimes": "on",
		"standard_conforming_strings": "on",
		"application_name":            application, "session_authorization": user, "is_superuser": "off", "search_path": schemaName,
		"transaction_isolation": "read committed", readOnly: "off", defaultReadOnly: "off", statementTimeout: "0",
		"extra_float_digits": "3", "max_identifier_length": "249", "max_index_keys": "32",
		"default_transaction_isolation": "read committed", "jit": "off",
	}
}

// parameterName joins the tokens of a name, such as TIME ZONE or auto.offset.reset.
func parameterName(tokens []syntax.Token) string {
	var name strings.Builder
	for _, t := range tokens {
		name.WriteString(strings.ToLower(t.Text))
	}
	if name.String() == "transactionisolationlevel" {
		return "transaction_isolation"
	}
	return name.String()
}

// prepareShow returns nil unless the statement names a parameter of Postgres.
func (c *conn) prepareShow(tokens []syntax.Token) *statement {
	name := parameterName(tokens[1:])
	if _, ok := c.parameters[name]; !ok {
		return nil
	}
	return &statement{open: func(context.Context, []check.Param) (*result, error) {
		return textResult([]string{name}, []types.Row{{c.parameter(name)}}), nil
	}}
}

// prepareSet returns nil for the dialect's own SET, whose name is a string.
func (c *conn) prepareSet(tokens []syntax.Token) *statement {
	verb, rest := tokens[0].Word, tokens[1:]
	if len(rest) == 0 || rest[0].Raw[0] == '\'' {
		return nil
	}
	isLocal := rest[0].Word == "LOCAL"
	if len(rest) > 1 && (rest[0].Word == "SESSION" || rest[0].Word == "LOCAL") {
		rest = rest[1:]
	}
	name, value := parameterName(rest), ""
	if at := slices.IndexFunc(rest, func(t syntax.Token) bool { return t.Word == "=" || t.Word == "TO" || t.Word == "ZONE" }); at > 0 {
		if name = parameterName(rest[:at]); rest[at].Word == "ZONE" {
			name = timeZone
		}

		var joined strings.Builder
		for _, t := range rest[at+1:] {
			if t.Word == "HOUR" && name == timeZone { // as in INTERVAL '-08:00' HOUR TO MINUTE
				break
			}
			if t.Word != "DEFAULT" {
				joined.WriteString(t.Text)
			}
		}
		value = joined.String()
	}
	return command(func() (string, error) {
		switch {
		case rest[0].Word == "CHARACTERISTICS":
			if isReadOnly, ok := accessMode(rest); ok {
				c.parameters[defaultReadOnly] = onOrOff(isReadOnly)
			}
			return verb, nil
		case indexOf(rest, "TRANSACTION") >= 0:
			c.setAccessMode(rest)
			return verb, nil
		case verb == "RESET" && name == "all":
			c.resetAll()
			return verb, nil
		}

		c.noteScope(name, isLocal)
		return verb, c.set(name, value)
	})
}

// parameter returns the current value of a parameter.
func (c *conn) parameter(name string) string {
	if name == readOnly {
		return onOrOff(c.isReadOnly())
	}

	return c.parameters[name]
}

// noteScope records whether the next value of a parameter ends with the transaction.
func (c *conn) noteScope(name string, isLocal bool) {
	t := &c.transaction
	_, noted := t.restore[name]

	switch {
	case !isLocal:
		delete(t.restore, name)
	case !noted && (name == statementTimeout || name == defaultReadOnly || name == timeZone):
		if t.restore == nil {
			t.restore = map[string]string{}
		}
		t.restore[name] = c.parameters[name]
	}
}

// setStartupParameters applies the parameters of a startup message, also those in "options", such as "-c statement_timeout=5s".
func (c *conn) setStartupParameters(startup map[string]string) error {
	given := map[string]string{}
	for _, option := range startupOption().FindAllStringSubmatch(startup["options"], -1) {
		name := strings.ReplaceAll(strings.ToLower(option[1]), "-", "_")
		given[name] = strings.ReplaceAll(option[2], `\`, "")
	}
	for name, value := range startup {
		given[strings.ToLower(name)] = value
	}

	for _, name := range []string{statementTimeout, defaultReadOnly} {
		if value := given[name]; value != "" {
			if err := c.set(name, value); err != nil {
				return err
			}
		}
	}

	c.initial = maps.Clone(c.parameters)

	c.dialect = given[settings.Dialect]
	if database := startup["database"]; c.dialect == "" && (database == settings.Standard || database == settings.KsqlDB) {
		c.dialect = database
	}
	if err := c.resetDialect(); err != nil {
		return err
	}

	c.startupZone = cmp.Or(given[settings.TimeZone], given[timeZone])
	err := c.setZone("")
	c.followZone()
	return err
}

// resetDialect returns to the dialect that the client has connected with.
func (c *conn) resetDialect() error {
	delete(c.session.Overrides, settings.Dialect)
	if c.dialect == "" {
		return nil
	}

	if _, err := c.session.Overrides.Set(settings.Dialect, c.dialect); err != nil {
		return sqlstate.InvalidParameterValue.Errorf("%v", err)
	}
	return nil
}

// startupOption matches "-c name=value" and "--name=value". A backslash escapes a space.
var startupOption = lazyRegexp(`(?:^|\s)(?:-c\s*|--)([\w.-]+)=((?:\\.|\S)*)`)

// set sets a parameter, or resets it if the value is empty. Names with a dot are the settings of the engine.
func (c *conn) set(name, value string) error {
	switch {
	case name == timeZone:
		defer c.reportZone()
		if c.codec.zone == nil && value != "" && !strings.EqualFold(value, "UTC") {
			c.notice("WARNING", "setting timezone has no effect in ksqlDB's dialect, which is always in UTC")
		}
		return c.setZone(value)
	case name == applicationName && len(value) > maxApplicationNameBytes:
		return sqlstate.ProgramLimitExceeded.Errorf("the limit for %s is %d bytes; choose a shorter one",
			name, maxApplicationNameBytes)
	case name == applicationName:
		c.parameters[name] = cString(value)
		c.send(&pgproto3.ParameterStatus{Name: name, Value: c.parameters[name]})
	case value == "" && (name == statementTimeout || name == defaultReadOnly):
		c.parameters[name] = c.initial[name]
	case name == statementTimeout:
		timeout, err := parseTimeout(value)
		if err != nil || timeout < 0 {
			return sqlstate.InvalidParameterValue.Errorf(
				"statement_timeout cannot be %q; write milliseconds, or a time such as '30s'", syntax.Shorten(value))
		}
		c.parameters[name] = strconv.FormatInt((timeout+time.Millisecond-1).Milliseconds(), 10) + "ms"
	case name == readOnly || name == defaultReadOnly:
		return c.setReadOnly(name, cmp.Or(value, c.parameters[defaultReadOnly]))
	case name == settings.Dialect && value == "":
		defer c.reportZone()
		return c.resetDialect()
	case strings.Contains(name, "."):
		set := &syntax.Set{Verb: "SET", Name: syntax.Name{Spelling: name}, Value: value}
		if value == "" {
			set.Verb = "UNSET"
		}
		_, err := c.change(c.ctx, &engine.Statement{Statement: set, SQL: "SET;"}, nil)
		return err
	case value != "" && name != "extra_float_digits" && !strings.HasPrefix(strings.ToLower(c.parameters[name]), strings.ToLower(value)):
		c.notice("WARNING", "setting "+syntax.Shorten(name)+" has no effect on this server")
	}
	return nil
}

func (c *conn) setReadOnly(name, value string) error {
	isOn, ok := types.ParseBoolean(value)
	switch strings.ToLower(value) {
	case "on", "1":
		isOn, ok = true, true
	case "off", "0":
		isOn, ok = false, true
	}
	if !ok {
		return sqlstate.InvalidParameterValue.Errorf("%s cannot be %q; write on or off", name, syntax.Shorten(value))
	}

	if name == readOnly {
		c.transaction.readOnly = isOn
	} else {
		c.parameters[name] = onOrOff(isOn)
	}
	return nil
}

func onOrOff(on bool) string {
	if on {
		return "on"
	}

	return "off"
}

// statementTimeout returns 0 if there is none.
func (c *conn) statementTimeout() time.Duration {
	timeout, _ := parseTimeout(c.parameters[statementTimeout]) // set has checked it
	return timeout
}

func parseTimeout(value string) (time.Duration, error) {
	if strings.Trim(value, "0123456789.") == "" {
		value = "0" + value + "ms"
	}

	value = strings.Replace(strings.ReplaceAll(value, " ", ""), "min", "m", 1)
	if days, ok := strings.CutSuffix(value, "d"); ok {
		hours, err := time.ParseDuration(days + "h")
		return 24 * hours, err
	}

	return time.ParseDuration(value)
}

func (c *conn) resetAll() {
	name, zone := c.parameters[applicationName], c.parameters[timeZone]
	c.parameters = maps.Clone(c.initial)
	c.parameters[applicationName] = name
	c.parameters[timeZone] = zone

	clear(c.transaction.restore)
	clear(c.session.Overrides)
	clear(c.session.Variables)
	_ = errors.Join(c.resetDialect(), c.setZone("")) // they have succeeded at the start
	c.reportZone()
}
