package records

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/failure"
)

// WrapRead is failure.Wrap for an error in reading some topics. If the ACLs have refused one, it names the missing right.
func WrapRead(err error, topics []string, format string, args ...any) *failure.Error {
	f := failure.Wrap(err, format, args...)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		f.Why = fmt.Sprintf("you may not read topic %s: the ACLs do not allow it", strings.Join(topics, " or "))
		f.Try = "ask for the right to read it"
	}

	return f
}
