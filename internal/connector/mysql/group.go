package mysql

import (
	"regexp"
	"strings"

	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// group follows the events of a transaction, or of a statement outside of one.
type group struct {
	binlog.Begin
	// open is set from the first event until before the last.
	open  bool
	start int64
	// index is the number of the current event, counted from BEGIN as Debezium does.
	index  int64
	thread any
}

// step takes the next event. It returns the statement in it, unless that only begins or commits a transaction.
func (g *group) step(e binlog.Event) (statement binlog.Statement, err error) {
	if e.Type != binlog.AnnotateRows { // Debezium does not ask for them
		g.index++
	}
	switch e.Type {
	case binlog.FormatDescription, binlog.XID, binlog.XAPrepare, binlog.CompressedPayload:
		g.open = false
	case binlog.MySQLGTID, binlog.AnonymousGTID, binlog.TaggedGTID, binlog.MariaDBGTID:
		*g = group{open: true, start: e.Start}
		g.Begin, err = e.Begin()
	case binlog.CompressedQuery:
		g.open = g.open && g.Explicit
	case binlog.Query:
		statement, err = e.Statement()
		switch text := string(statement.SQL[:min(len(statement.SQL), len("XA START "))]); text {
		case "BEGIN", "XA START ":
			g.Explicit, g.index, g.thread, statement = true, 0, statement.Thread, binlog.Statement{}
		case "COMMIT":
			g.open, statement = false, binlog.Statement{}
		default:
			g.open = g.open && g.Explicit && text != "ROLLBACK"
		}
	}
	return statement, err
}

// statements recognizes the few statements that matter.
type statements struct{ truncate, modify, rollBack *regexp.Regexp }

func newStatements() statements {
	const (
		gap  = `(?:\s|/\*.*?\*/|(?:#|--\s)[^\n]*\n)*`
		name = "(`(?:[^`]|``)+`" + `|"(?:[^"]|"")+"|[\w$\x{80}-\x{10FFFF}]+)`
	)
	compile := func(pattern string) *regexp.Regexp {
		return regexp.MustCompile(`(?is)^` + gap + `(?:SET\s+STATEMENT\s.*?\sFOR\s` + gap + `)?` + pattern)
	}
	return statements{
		truncate: compile(`TRUNCATE\b` + gap + `(?:TABLE\b` + gap + `)?(?:` + name + gap + `\.` + gap + `)?` + name),
		modify:   compile(`(?:INSERT|UPDATE|DELETE|REPLACE)\b`),
		rollBack: compile(`(?:XA\s+)?ROLLBACK\b`),
	}
}

// truncated returns the table that a statement empties.
func (p statements) truncated(s binlog.Statement) (table debezium.TableName, ok bool) {
	match := p.truncate.FindSubmatch(s.SQL)
	if match == nil {
		return table, false
	}
	table = debezium.TableName{Schema: string(s.Database), Table: unquote(string(match[2]))}
	if match[1] != nil {
		table.Schema = unquote(string(match[1]))
	}
	return table, true
}

func unquote(name string) string {
	if mark := name[:1]; mark == "`" || mark == `"` {
		return strings.ReplaceAll(name[1:len(name)-1], mark+mark, mark)
	}
	return name
}
