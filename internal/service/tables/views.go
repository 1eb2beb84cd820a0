package tables

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/service/sqlclient"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// source is where the records of a table come from. Only a view has more than a topic.
type source struct {
	topic string
	// isComing says that the topic does not exist yet.
	isComing   bool
	key, value Format
	// types has entries such as price:double, for the columns whose JSON does not show their type.
	types []string
}

// withTypes returns a user's column types, and the source's for the other columns.
func (s source) withTypes(given []string) []string {
	all := slices.Clone(given)
	for _, entry := range s.types {
		column, _, _ := strings.Cut(entry, ":")
		if !slices.ContainsFunc(given, func(own string) bool { return strings.HasPrefix(own, column+":") }) {
			all = append(all, entry)
		}
	}
	return all
}

// describeView returns a source without a topic if there is no materialized view with the name.
func describeView(ctx context.Context, sql *sqlclient.Client, name string) (source, error) {
	if err := sql.SetDialect("standard"); err != nil {
		return source{}, err
	}

	var found rows
	err := sql.Execute(ctx, syntax.Text{SQL: "DESCRIBE " + syntax.QuoteStandard(name) + " EXTENDED"}, &found)
	if _, isMistake := errors.AsType[*syntax.Error](err); isMistake || err != nil && failure.From(err).Code == failure.CodeInput {
		return source{}, nil
	}
	if err != nil {
		return source{}, failure.Wrap(err, "there is no topic %s, and the SQL server could not be asked for a view", name)
	}

	var s source
	formats := map[string]Format{"JSON": JSON, "AVRO": Avro}
	for _, row := range found {
		switch row[0] {
		case "topic":
			s.topic = row[1]
		case "key format":
			s.key = formats[row[1]]
		case "value format":
			s.value = formats[row[1]]
		}
	}

	return s, nil
}

// rows collects a result as text.
type rows [][]string

func (*rows) Say(string)                          {}
func (*rows) Warn(string)                         {}
func (*rows) Begin([]sqlclient.Column, bool) bool { return true }
func (*rows) Line(string) error                   { return nil }
func (*rows) Flush() error                        { return nil }

func (r *rows) Row(row sqlclient.Row) error {
	*r = append(*r, client.Map(row.Cells, sqlclient.Plain))
	return nil
}
