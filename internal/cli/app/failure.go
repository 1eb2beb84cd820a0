package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Failure is the error of a command: an exit code, a stable code for scripts and searches, what happened, why, and what
// to try.
type Failure struct {
	Exit int
	Code string // one of Codes
	What string
	Why  string // empty when What says it all
	Try  string // a command or a sentence, or empty
}

// The stable codes of failures. docs/errors.md explains each of them.
const (
	CodeUsage       = "K1001" // the command line is invalid
	CodeUnreachable = "K1002" // no broker answers
	CodeNotFound    = "K1003" // a topic, group, profile or file was not found
	CodeRefused     = "K1004" // a change needs confirmation
	CodeTimeout     = "K1005" // no answer in time
	CodeBroker      = "K1006" // the broker refused the request
	CodeConfig      = "K1007" // a configuration is invalid
	CodeStart       = "K1008" // a node could not start
	CodeStopped     = "K1009" // a node or a command was stopped
	CodeInput       = "K1010" // a file or standard input could not be read, written or parsed
	CodePartly      = "K1011" // the command succeeded for some of its arguments only
	CodeUnhealthy   = "K1012" // the command found a problem in what it examined
	CodeNotHere     = "K1013" // this cluster does not support the request
	CodeExists      = "K1014" // something with this name exists already
	CodeAuth        = "K1015" // authentication failed, or the client is not authorized
)

// Codes returns all stable codes, in order.
func Codes() []string {
	return []string{
		CodeUsage, CodeUnreachable, CodeNotFound, CodeRefused, CodeTimeout, CodeBroker, CodeConfig, CodeStart, CodeStopped, CodeInput,
		CodePartly, CodeUnhealthy, CodeNotHere, CodeExists, CodeAuth,
	}
}

// Error returns What and Why in one line.
func (f *Failure) Error() string {
	if f.Why == "" {
		return f.What
	}
	return f.What + ": " + f.Why
}

// Print writes the failure without control characters. It writes nothing for a failure of Said.
func (f *Failure) Print(w io.Writer) {
	if f.What == "" {
		return
	}
	fmt.Fprintf(w, "error %s: %s\n", f.Code, strings.Map(visible, f.What))
	if f.Why != "" {
		lines := strings.Split(f.Why, "\n")
		for i, line := range lines {
			lines[i] = strings.Map(visible, line)
		}
		fmt.Fprintf(w, "  why: %s\n", strings.Join(lines, "\n       "))
	}
	if f.Try != "" {
		fmt.Fprintf(w, "  try: %s\n", strings.Map(visible, f.Try))
	}
}

// Usage returns the failure for an invalid command line.
func Usage(c *cobra.Command, format string, args ...any) *Failure {
	return &Failure{Exit: ExitUsage, Code: CodeUsage, What: fmt.Sprintf(format, args...), Try: c.CommandPath() + " --help"}
}

// NotFound returns the failure for something that does not exist. kind is topic, group or file, for example.
func NotFound(kind, name, try string) *Failure {
	return &Failure{Exit: ExitNotFound, Code: CodeNotFound, What: fmt.Sprintf("%s %s not found", kind, name), Try: try}
}

// Input returns the failure for a file or standard input that could not be read, written or parsed.
func Input(err error, format string, args ...any) *Failure {
	return &Failure{Exit: ExitFailed, Code: CodeInput, What: fmt.Sprintf(format, args...), Why: err.Error()}
}

// Failed returns the failure for an error of any kind. The format and args say what was tried. Errors of the protocol,
// the network and timeouts have exit codes of their own.
func Failed(err error, format string, args ...any) *Failure {
	f := Explain(err)
	if f.Why == "" && f.Code == CodeInput {
		f.Why = f.What
	}
	f.What = fmt.Sprintf(format, args...)
	return f
}

// Refusal is like Failed, and shows the broker's own error message if there is one.
func Refusal(err error, message, format string, args ...any) *Failure {
	f := Failed(err, format, args...)
	if message != "" {
		var k *kerr.Error
		if errors.As(err, &k) {
			message = k.Message + ": " + message
		}
		f.Why = message
	}
	return f
}

// Partly returns the result of a command with several arguments: nil, the first failure, or the first failure with exit
// code 7 if done is above zero. It prints all other failures.
func Partly(a *App, done int, fails []*Failure) error {
	if len(fails) == 0 {
		return nil
	}
	for _, f := range fails[1:] {
		f.Print(a.Err)
	}
	if done > 0 {
		f := *fails[0]
		f.Exit, f.Code = ExitPartly, CodePartly
		return &f
	}
	return fails[0]
}

// Explain turns any error into a Failure. It returns a copy of an error that is one already.
func Explain(err error) *Failure {
	var f *Failure
	if errors.As(err, &f) {
		clone := *f
		return &clone
	}
	var kafka *kerr.Error
	var op *net.OpError
	var dns *net.DNSError
	switch {
	case errors.As(err, &kafka):
		f := &Failure{Exit: ExitFailed, Code: CodeBroker, What: "the broker refused the request", Why: kafkaText(err, kafka)}
		switch kafka {
		case kerr.UnknownTopicOrPartition, kerr.UnknownTopicID:
			f.Exit, f.Code, f.Try = ExitNotFound, CodeNotFound, "klamm topic list"
		case kerr.GroupIDNotFound:
			f.Exit, f.Code, f.Try = ExitNotFound, CodeNotFound, "klamm group list"
		case kerr.RequestTimedOut:
			f.Exit, f.Code = ExitTimeout, CodeTimeout
		case kerr.TopicAlreadyExists:
			f.Code = CodeExists
		case kerr.UnsupportedVersion:
			f.Code = CodeNotHere
		case kerr.SaslAuthenticationFailed, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
			kerr.TransactionalIDAuthorizationFailed, kerr.DelegationTokenAuthorizationFailed, kerr.IllegalSaslState, kerr.UnsupportedSaslMechanism:
			f.Code = CodeAuth
		}
		return f
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &op) && op.Timeout(), errors.As(err, &dns) && dns.Timeout():
		return &Failure{Exit: ExitTimeout, Code: CodeTimeout, What: "no answer in time", Why: lastLine(err), Try: tryTimeout}
	case errors.As(err, &dns), errors.As(err, &op), errors.Is(err, kgo.ErrClientClosed):
		return &Failure{Exit: ExitFailed, Code: CodeUnreachable, What: "no broker answers", Why: lastLine(err), Try: "klamm cluster health"}
	case errors.Is(err, context.Canceled):
		return &Failure{Exit: ExitFailed, Code: CodeStopped, What: "interrupted"}
	}
	if f := stranger(err); f != nil {
		return f
	}
	return &Failure{Exit: ExitFailed, Code: CodeInput, What: strings.TrimSpace(lastLine(err))}
}

// tryTimeout is the advice after a timeout.
const tryTimeout = "a longer --timeout, or another broker with -b HOST:PORT"

// kafkaText returns the protocol's name of an error and its description.
func kafkaText(err error, k *kerr.Error) string {
	text := k.Message + ": " + strings.TrimSuffix(k.Description, ".")
	if full := err.Error(); !strings.Contains(k.Error(), full) && !strings.Contains(full, k.Error()) {
		return full
	}
	return text
}

// lastLine returns the last line of an error's text.
func lastLine(err error) string {
	text := err.Error()
	return text[strings.LastIndexByte(text, '\n')+1:]
}

// Said returns a failure that was already reported: it prints nothing and only sets the exit code.
func Said(exit int) *Failure { return &Failure{Exit: exit} }
