package sqlclient

import (
	"context"
	"strings"
	"time"
	"unicode"

	"github.com/klamm/klamm/internal/sql/syntax"
)

// FirstWord returns the keyword that a statement begins with, in upper case.
func FirstWord(statement syntax.Text) string {
	isWordRune := func(r rune) bool { return r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r) }
	rest := strings.TrimLeftFunc(statement.SQL, isWordRune)
	return strings.ToUpper(statement.SQL[:len(statement.SQL)-len(rest)])
}

// IsQuery reports whether a statement begins as a query does.
func IsQuery(statement syntax.Text) bool {
	word := FirstWord(statement)
	if word == "EXPLAIN" {
		return syntax.IsAnalysis(statement.SQL)
	}

	return word == "SELECT" || word == "WITH" || word == "VALUES" || strings.HasPrefix(statement.SQL, "(")
}

// Limit limits the time of a statement, unless it has a timeout of its own or waits for a view.
func Limit(ctx context.Context, statement syntax.Text, timeout time.Duration) (context.Context, context.CancelFunc) {
	if word := FirstWord(statement); word == "ASSERT" || word == "REFRESH" {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}
