package sqlclient

import (
	"context"
	"regexp"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/service/sql/syntax"
)

var leadingWord = regexp.MustCompile(`^\w*`)

// FirstWord returns the keyword that a statement begins with, in upper case.
func FirstWord(statement syntax.Text) string {
	return strings.ToUpper(leadingWord.FindString(statement.SQL))
}

// Limit limits the time of a statement, unless it has a timeout of its own.
func Limit(ctx context.Context, statement syntax.Text, timeout time.Duration) (context.Context, context.CancelFunc) {
	if FirstWord(statement) == "ASSERT" {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}
