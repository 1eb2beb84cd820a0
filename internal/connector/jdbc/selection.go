package jdbc

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/connect"
)

// selection builds the conditions of a poller's SELECT.
type selection struct {
	*poller
	conditions []string
	args       []any
}

// newRows selects the rows after the position.
func (p *poller) newRows() *selection {
	s := &selection{poller: p}
	if p.number != "" {
		s.add(p.number + " IS NOT NULL")
	}
	if p.indexedTime != "" && p.position.hasTime { // no zone is a day behind UTC
		s.add(p.indexedTime + " > " + s.bindTime(position{time: p.position.time.AddDate(0, 0, -1)}))
	}

	s.compare(">", p.position)
	return s
}

// order returns the mode's expressions.
func (p *poller) order() []string {
	return slices.DeleteFunc([]string{p.time, p.number}, func(expression string) bool { return expression == "" })
}

// selectLast returns the SELECT for the position of the last new row before end. A LIMIT in the suffix applies here, so
// that it cannot divide the rows that share a position.
func (p *poller) selectLast(end time.Time) (query string, args []any) {
	s := p.newRows()
	if p.time != "" {
		s.add(p.time + " < " + s.bindTime(position{time: end}))
	}

	var list, backwards []string
	for i, expression := range p.order() {
		list = append(list, fmt.Sprint(expression, " AS klamm_", i))
		backwards = append(backwards, fmt.Sprint(i+1, " DESC"))
	}

	query = s.statement(list)
	if suffix := p.config.String("query.suffix"); limitClause().MatchString(suffix) {
		query = "SELECT * FROM (" + query + " ORDER BY " + strings.Join(p.order(), ", ") + " " +
			strings.TrimRight(suffix, "; ") + "\n) page"
	}
	return query + " ORDER BY " + strings.Join(backwards, ", ") + " LIMIT 1", s.args
}

// selectRows returns the SELECT for the new rows up to last, or for all rows if that is nil. Their columns are followed
// by some of them in UTC, and by their position.
func (p *poller) selectRows(last *position, inUTC []string) (query string, args []any) {
	list := []string{"t.*"}
	for _, name := range inUTC {
		list = append(list, p.db.InUTC("t."+p.db.Quote(name)))
	}

	s := p.newRows()
	suffix := p.config.String("query.suffix")
	if last != nil {
		s.compare("<=", *last)
		suffix = "ORDER BY " + strings.Join(p.order(), ", ") + " " + withoutLimit(suffix)
	}
	return s.statement(append(list, p.order()...)) + " " + suffix, s.args
}

func (s *selection) add(condition string) { s.conditions = append(s.conditions, condition) }

// compare adds the condition that a row's position is > or <= another.
func (s *selection) compare(operator string, at position) {
	operator = " " + operator + " "
	switch byTime, byNumber := s.time != "" && at.hasTime, s.number != "" && at.hasNumber; {
	case byTime && byNumber:
		s.add(s.time + operator[:2] + "= " + s.bindTime(at))
		s.add("(" + s.time + " <> " + s.bindTime(at) + " OR " + s.number + operator + s.bind(at.number) + ")")
	case byTime:
		s.add(s.time + operator + s.bindTime(at))
	case byNumber:
		s.add(s.number + operator + s.bind(at.number))
	}
}

func (s *selection) bindTime(at position) string {
	if at.text != "" {
		return s.bind(at.text)
	}
	return s.bind(s.db.BindInstant(at.time, s.timeColumn))
}

func (s *selection) bind(v any) string {
	s.args = append(s.args, v)
	return s.db.Placeholder(len(s.args))
}

func (s *selection) statement(list []string) string {
	query := "SELECT " + strings.Join(list, ", ") + " FROM " + s.from
	if len(s.conditions) > 0 {
		query += " WHERE " + strings.Join(s.conditions, " AND ")
	}
	return query
}

// limitClause matches a suffix that limits the rows. Its group is the text before that, with whole comments.
var limitClause = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?is)^((?:/\*.*?\*/|[^/]|/[^*])*?)\b(?:LIMIT|FETCH)\b.*`)
})

func withoutLimit(suffix string) string { return limitClause().ReplaceAllString(suffix, "$1") }

// validateSuffix refuses a suffix with which the position would pass rows that were not read.
func validateSuffix(c connect.Config) error {
	const skipping = `(?i)^\s*DESC\b|\bOFFSET\s+0*[^0\s]|\bLIMIT\s+0*[1-9]\d*\s*,|\bSKIP\s+LOCKED\b|\bROWS\s+EXAMINED\b`
	if c.String("mode") == modeBulk || !regexp.MustCompile(skipping).MatchString(c.String("query.suffix")) {
		return nil
	}
	return &connect.KeyError{
		Key:    "query.suffix",
		Reason: "it skips rows or reverses their order, so some would never be copied; use only LIMIT",
	}
}
