package pgwire

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/klamm/klamm/internal/process/version"
	"github.com/klamm/klamm/internal/service/sql/check"
	"github.com/klamm/klamm/internal/service/sql/engine"
	"github.com/klamm/klamm/internal/service/sql/syntax"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// serverVersion tells clients which of Postgres's catalog queries to send.
const serverVersion = "15.0 (Klamm " + version.Current + ")"

// reportedParameters are sent at the start.
var reportedParameters = []string{
	"server_version", "server_encoding", "client_encoding", "DateStyle", "IntervalStyle", "TimeZone", "integer_datetimes",
	"standard_conforming_strings", "application_name", "session_authorization", "is_superuser",
}

func defaultParameters(user, application string) map[string]string {
	return map[string]string{
		"server_version": serverVersion, "server_version_num": "150000", "server_encoding": "UTF8", "client_encoding": "UTF8",
		"datestyle": "ISO, MDY", "intervalstyle": "postgres", "timezone": "UTC", "integer_datetimes": "on", "standard_conforming_strings": "on",
		"application_name": application, "session_authorization": user, "is_superuser": "off", "search_path": schemaName,
		"transaction_isolation": "read committed", "transaction_read_only": "off", "statement_timeout": "0", "extra_float_digits": "3",
		"max_identifier_length": "249",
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
		return textResult([]string{name}, []types.Row{{c.parameters[name]}}), nil
	}}
}

// prepareSet returns nil for the dialect's own SET, whose name is a string.
func (c *conn) prepareSet(tokens []syntax.Token) *statement {
	verb, rest := tokens[0].Word, tokens[1:]
	if len(rest) == 0 || rest[0].Raw[0] == '\'' {
		return nil
	}
	if len(rest) > 1 && (rest[0].Word == "SESSION" || rest[0].Word == "LOCAL") {
		rest = rest[1:]
	}
	name, value := parameterName(rest), ""
	if at := slices.IndexFunc(rest, func(t syntax.Token) bool { return t.Word == "=" || t.Word == "TO" || t.Word == "ZONE" }); at > 0 {
		if name = parameterName(rest[:at]); rest[at].Word == "ZONE" {
			name = "timezone"
		}
		for _, t := range rest[at+1:] {
			if t.Word != "DEFAULT" {
				value += t.Text
			}
		}
	}
	return command(func() (string, error) {
		switch {
		case indexOf(rest, "TRANSACTION") >= 0:
			return verb, nil
		case verb == "RESET" && name == "all":
			c.resetAll()
			return verb, nil
		}
		return verb, c.set(name, value)
	})
}

// set sets a parameter, or resets it if the value is empty. Names with a dot are the settings of the engine.
func (c *conn) set(name, value string) error {
	switch {
	case name == "application_name":
		c.parameters[name] = cString(value)
		c.send(&pgproto3.ParameterStatus{Name: name, Value: c.parameters[name]})
	case name == "statement_timeout":
		timeout, err := parseTimeout(value)
		if err != nil || timeout < 0 {
			return errorf(invalidParameterValue, "statement_timeout cannot be %q; write milliseconds, or a time such as '30s'", syntax.Shorten(value))
		}
		c.timeout, c.parameters[name] = timeout, strconv.FormatInt(timeout.Milliseconds(), 10)+"ms"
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

func parseTimeout(value string) (time.Duration, error) {
	if strings.Trim(value, "0123456789") == "" {
		value = "0" + value + "ms"
	}
	return time.ParseDuration(strings.NewReplacer(" ", "", "min", "m").Replace(value))
}

func (c *conn) resetAll() {
	c.timeout, c.parameters = 0, defaultParameters(c.user, c.parameters["application_name"])
	clear(c.session.Overrides)
	clear(c.session.Variables)
}
