// Package failure describes errors for people and programs: each has a stable code, a reason and a remedy.
package failure

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/config"
)

// Error is a failure: a stable code for scripts and searches, what happened, why, and what to try.
type Error struct {
	Code string // one of Codes
	// Class is another code if callers should treat the failure like those, for example when they choose an exit code. It is usually empty.
	Class string
	What  string
	Why   string // empty when What says it all
	Try   string // a command or a sentence, or empty
}

// The stable codes of failures. docs/reference/errors.md explains each of them.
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
func (f *Error) Error() string {
	if f.Why == "" {
		return f.What
	}
	return f.What + ": " + f.Why
}

// Invalid returns the failure for an argument that cannot be used.
func Invalid(format string, args ...any) *Error {
	return &Error{Code: CodeUsage, What: fmt.Sprintf(format, args...)}
}

// NotFound returns the failure for something that does not exist. kind is topic, group or file, for example.
func NotFound(kind, name, try string) *Error {
	return &Error{Code: CodeNotFound, What: fmt.Sprintf("%s %s not found", kind, name), Try: try}
}

// Input returns the failure for a file or standard input that could not be read, written or parsed.
func Input(err error, format string, args ...any) *Error {
	return &Error{Code: CodeInput, What: fmt.Sprintf(format, args...), Why: err.Error()}
}

// Wrap returns the failure for an error of any kind. The format and args say what was tried. Errors of the protocol,
// the network and timeouts have codes of their own.
func Wrap(err error, format string, args ...any) *Error {
	f := From(err)
	if f.Why == "" && f.Code == CodeInput {
		f.Why = f.What
	}
	f.What = fmt.Sprintf(format, args...)
	return f
}

// Refusal is like Failed, and shows the broker's own error message if there is one.
func Refusal(err error, message, format string, args ...any) *Error {
	f := Wrap(err, format, args...)
	if message != "" {
		var k *kerr.Error
		if errors.As(err, &k) {
			message = k.Message + ": " + message
		}
		f.Why = message
	}
	return f
}

// From turns any error into an Error. It returns a copy of an error that is one already.
func From(err error) *Error {
	var f *Error
	if errors.As(err, &f) {
		clone := *f
		return &clone
	}
	var kafka *kerr.Error
	var op *net.OpError
	var dns *net.DNSError
	switch {
	case errors.As(err, &kafka):
		f := &Error{Code: CodeBroker, What: "the broker refused the request", Why: kafkaText(err, kafka)}
		switch kafka {
		case kerr.UnknownTopicOrPartition, kerr.UnknownTopicID:
			f.Code, f.Try = CodeNotFound, "klamm topic list"
		case kerr.GroupIDNotFound:
			f.Code, f.Try = CodeNotFound, "klamm group list"
		case kerr.RequestTimedOut:
			f.Code = CodeTimeout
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
		return &Error{Code: CodeTimeout, What: "no answer in time", Why: lastLine(err), Try: TryTimeout}
	case errors.As(err, &dns), errors.As(err, &op), errors.Is(err, kgo.ErrClientClosed):
		return &Error{Code: CodeUnreachable, What: "no broker answers", Why: lastLine(err), Try: TryHealth}
	case errors.Is(err, context.Canceled):
		return &Error{Code: CodeStopped, What: "interrupted"}
	}
	if f := stranger(err); f != nil {
		return f
	}
	return &Error{Code: CodeInput, What: strings.TrimSpace(lastLine(err))}
}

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

// MissingPartition returns the failure for a partition that a topic does not have. count is the number of partitions.
func MissingPartition(topic string, partition int32, count int) *Error {
	return &Error{
		Code: CodeNotFound, What: fmt.Sprintf("topic %s has no partition %d", topic, partition),
		Why: fmt.Sprintf("it has %s, counted from 0", humanize.Count(count, "partition")), Try: "klamm topic describe " + topic,
	}
}

// Missing returns NotFound, and suggests the most similar of the known names.
func Missing(kind, name, try string, known []string) *Error {
	f := NotFound(kind, name, try)
	if near := Nearest(name, known); near != "" && near != name {
		f.Try = "did you mean " + near + "? " + try
	}
	return f
}

// Nearest returns the word that is most similar to name, or "" if none is: about a third of the letters may differ, or
// the word begins with name.
func Nearest(name string, words []string) string {
	best, least := "", len(name)/3+2
	for _, w := range words {
		d := config.Distance(strings.ToLower(name), strings.ToLower(w), least)
		if len(name) >= 3 && strings.HasPrefix(w, name) {
			d = min(d, 1)
		}
		if d < least {
			best, least = w, d
		}
	}
	return best
}

// TryTimeout is the advice after a timeout.
const TryTimeout = "a longer --timeout, or another broker with -b HOST:PORT"

// TryHealth is the remedy if no broker answers.
const TryHealth = "klamm cluster health"

// stranger explains errors of connecting to a server that is not a Kafka broker, or that expects other security
// settings. It returns nil for every other error.
func stranger(err error) *Error {
	f := &Error{Code: CodeUnreachable, What: "no broker answers"}
	text := err.Error()
	var unknown x509.UnknownAuthorityError
	var name x509.HostnameError
	var certificate *tls.CertificateVerificationError
	var record tls.RecordHeaderError
	var alert tls.AlertError
	var first *kgo.ErrFirstReadEOF
	switch {
	case errors.As(err, &name):
		f.Why, f.Try = "the broker's certificate is for another name: "+name.Error(), "-b with a name in the certificate, or -X ssl.endpoint.identification.algorithm=none"
	case Expired(err):
		f.Why = "the broker's certificate is not valid now, unless a clock is wrong: " + lastLine(err)
		f.Try = "replace the file in the broker's ssl.keystore.location, which it reads again by itself; klamm init --secure renews certificates that klamm has made"
	case errors.As(err, &unknown), errors.As(err, &certificate):
		f.Why, f.Try = "the broker's certificate is not trusted: "+lastLine(err), "-X ssl.ca.location=FILE, with the certificate of the authority that signed it"
	case errors.As(err, &record):
		f.Why, f.Try = "the broker does not use TLS, but this client does", "-X security.protocol=PLAINTEXT, or SASL_PLAINTEXT"
	case errors.As(err, &alert):
		f.Why, f.Try = "the TLS handshake failed: "+alert.Error(), "-X ssl.certificate.location=FILE -X ssl.key.location=FILE, if the broker requires a client certificate"
	case strings.Contains(text, "'HTTP' in ascii"):
		f.Why, f.Try = "an HTTP server answers there, not a Kafka broker", "-b HOST:PORT with the port of a broker"
	case strings.Contains(text, "tls alert record"):
		f.Why, f.Try = "the broker uses TLS, but this client does not", "-X security.protocol=SSL, or SASL_SSL"
	case strings.HasPrefix(text, "invalid large response size"), strings.HasPrefix(text, "invalid negative response size"):
		f.Why, f.Try = "the server there does not speak Kafka's protocol", "-b HOST:PORT with the port of a broker"
	case errors.As(err, &first), errors.Is(err, io.EOF):
		f.Why = "the broker closed the connection immediately; unless it is stopping, it probably expects other security settings"
		f.Try = "-X security.protocol=PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, whichever the broker's listener uses"
	default:
		return nil
	}
	return f
}

// Expired reports whether an error comes from a broker's certificate that has ended or is not valid yet.
func Expired(err error) bool {
	var invalid x509.CertificateInvalidError
	return errors.As(err, &invalid) && invalid.Reason == x509.Expired
}

// refused is an error of a broker with the broker's own message.
type refused struct {
	error
	message string
}

// Unwrap returns the error without the message.
func (r refused) Unwrap() error { return r.error }

// WithMessage adds a broker's message to its error. Both may be empty.
func WithMessage(err error, message string) error {
	if err == nil || message == "" {
		return err
	}
	return refused{err, message}
}

// OfCode returns the error for an error code and the message beside it, or nil for the code 0.
func OfCode(code int16, message *string) error {
	if message == nil {
		return kerr.ErrorForCode(code)
	}
	return WithMessage(kerr.ErrorForCode(code), *message)
}

// Text returns the text of an error, with the message that WithMessage has added.
func Text(err error) string {
	if message := Message(err); message != "" {
		return err.Error() + " (" + message + ")"
	}
	return err.Error()
}

// Message returns the message that WithMessage has added to an error, or "".
func Message(err error) string {
	r, _ := errors.AsType[refused](err)
	return r.message
}
