package tables

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/service/sqlclient"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// maxDigits is the most that a decimal has in Iceberg.
const maxDigits = 38

var (
	columnPattern  = pattern("^`((?:[^`]|``)*)` (.*?)(?: KEY)?$")
	decimalPattern = pattern(`^DECIMAL\((\d+), (\d+)\)$`)
	untypedPattern = pattern(`\b(DECIMAL|NUMERIC|TIMESTAMP|DATE|TIME|BYTES)\b`)
	plainName      = pattern(`^[\pL\pN_ -]+$`)
)

// pattern compiles an expression at its first use, so that no other command pays for it.
func pattern(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}

// source is where the records of a table come from. Only a view has more than a topic.
type source struct {
	topic string
	// isComing says that the topic does not exist yet.
	isComing   bool
	key, value Format
	// types has entries such as price:double, for the columns whose JSON does not show their type.
	types []string
	// untyped names the columns whose type cannot be restored from their JSON.
	untyped []string
}

// addColumn takes a column of a view in JSON, as DESCRIBE shows it. isLocal says that its timestamps have no time zone.
func (s *source) addColumn(declaration string, isLocal bool) {
	column := columnPattern().FindStringSubmatch(declaration)
	if column == nil {
		return
	}

	name := strings.ReplaceAll(column[1], "``", "`")
	declared, encoding := typeOf(column[2], isLocal)

	switch {
	case declared != "" && plainName().MatchString(name):
		s.types = append(s.types, name+":"+declared+encoding)
	case untypedPattern().MatchString(column[2]):
		s.untyped = append(s.untyped, name)
	}
}

// typeOf returns the Iceberg type of a view's column and how its JSON is encoded, or "" to have the type inferred.
func typeOf(sql string, isLocal bool) (declared, encoding string) {
	if inner, isArray := strings.CutPrefix(sql, "ARRAY<"); isArray {
		if declared, encoding = typeOf(strings.TrimSuffix(inner, ">"), isLocal); declared == "" {
			return "", ""
		}
		return "list<" + declared + ">", encoding
	}

	if decimal := decimalPattern().FindStringSubmatch(sql); decimal != nil {
		if precision, _ := strconv.Atoi(decimal[1]); precision > maxDigits {
			return "string", ""
		}
		return fmt.Sprintf("decimal(%s,%s)", decimal[1], decimal[2]), ""
	}

	switch sql {
	case "NUMERIC": // this is the scale of a quotient such as an average
		return "decimal(38,20)", ""
	case "BOOLEAN", "DOUBLE":
		return strings.ToLower(sql), ""
	case "INTEGER":
		return "int", ""
	case "BIGINT":
		return "long", ""
	case "STRING", "UUID", "INTERVAL", "JSON":
		return "string", ""
	case "DATE":
		return "date", "/days"
	case "TIME":
		return "string", "/millis"
	case "BYTES":
		return "binary", "/base64"
	case "TIMESTAMP":
		if isLocal {
			return "timestamp", "/millis"
		}
		return "timestamptz", "/millis"
	}
	return "", ""
}

// warnings returns what the user should know about the source's columns.
func (s source) warnings() []string {
	if len(s.untyped) == 0 {
		return nil
	}

	return []string{fmt.Sprintf("the table gets %s as the view's JSON has them, with times as numbers and bytes in base64; "+
		"declare their fields with --type, or create the view WITH (FORMAT='AVRO')", humanize.List(s.untyped))}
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
		case "type": // the declaration of a stream or a table may differ from its records
			if row[1] != "MATERIALIZED VIEW" {
				return source{}, nil
			}
		case "topic":
			s.topic = row[1]
		case "key format":
			s.key = formats[row[1]]
		case "value format":
			s.value = formats[row[1]]
		case "column": // they follow the formats
			if s.value == JSON {
				isLocal := func(other []string) bool { return other[0] == "without time zone" && other[1] == row[1] }
				s.addColumn(row[1], slices.ContainsFunc(found, isLocal))
			}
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
