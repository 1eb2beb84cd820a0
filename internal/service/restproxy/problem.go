package restproxy

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/access"
)

// Confluent's error codes. The first three digits are the HTTP status.
const (
	codeUnauthenticated   = 40101
	codeForbidden         = 40301
	codeTopicNotFound     = 40401
	codePartitionNotFound = 40402
	codeInstanceNotFound  = 40403
	codeWrongFormat       = 40601
	codeAlreadySubscribed = 40901
	codeInstanceExists    = 40902
	codeIllegalState      = 40903
	codeSchemaMismatch    = 42203
	codeInvalidConsumer   = 42204
	codeInvalidSchema     = 42205
	codeBroker            = 50002
)

// problem is an error as the API reports it.
type problem struct {
	// Code is an HTTP status, or one of Confluent's longer codes.
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

func refuse(code int, format string, args ...any) *problem {
	return &problem{Code: code, Message: fmt.Sprintf(format, args...)}
}

// invalid returns the problem of a request whose content is wrong.
func invalid(format string, args ...any) *problem {
	return refuse(http.StatusUnprocessableEntity, format, args...)
}

func (p *problem) Error() string { return p.Message }

func (p *problem) status() int {
	if p.Code > 999 {
		return p.Code / 100
	}
	return p.Code
}

// within returns the problem of err, with the place in the request before its message.
func within(err error, format string, args ...any) *problem {
	p := problemOf(err)
	return refuse(p.Code, "%s: %s", fmt.Sprintf(format, args...), p.Message)
}

func problemOf(err error) *problem {
	if p, ok := errors.AsType[*problem](err); ok {
		return p
	}
	if exceeded, ok := errors.AsType[*budget.ExceededError](err); ok {
		if exceeded.Temporary {
			return refuse(http.StatusServiceUnavailable, "%v", exceeded)
		}
		return refuse(http.StatusRequestEntityTooLarge, "%v", exceeded)
	}
	if limit, ok := errors.AsType[*text.LimitError](err); ok {
		return refuse(http.StatusRequestEntityTooLarge, "the request is larger than %s; send fewer or smaller records at a time",
			humanize.Bytes(limit.Limit))
	}
	if errors.Is(err, access.ErrNoCredentials) || errors.Is(err, access.ErrRejected) || errors.Is(err, access.ErrLoginEnded) {
		return refuse(codeUnauthenticated, "%v", err)
	}

	f := failure.From(err)
	message := f.What
	if f.Why != "" {
		message += ": " + strings.ReplaceAll(f.Why, "\n", "; ")
	}
	if f.Try != "" && !strings.Contains(f.Try, "--timeout") {
		message += "; try: " + f.Try
	}
	return &problem{Code: codeOf(f, err), Message: message}
}

// codeOf returns the code for an error and its failure.
func codeOf(f *failure.Error, err error) int {
	switch f.Code {
	case failure.CodeAuth:
		return codeForbidden
	case failure.CodeNotFound:
		return codeTopicNotFound
	case failure.CodeUsage:
		return http.StatusUnprocessableEntity
	case failure.CodeTimeout:
		return http.StatusGatewayTimeout
	case failure.CodeUnreachable, failure.CodeStopped, failure.CodeInput: // the last includes lost connections
		return http.StatusServiceUnavailable
	}

	switch {
	case isTooLarge(err):
		return http.StatusRequestEntityTooLarge
	case isInvalidRecord(err), errors.Is(err, kerr.InvalidGroupID), strings.HasPrefix(f.Why, kerr.InvalidTopicException.Message):
		return http.StatusUnprocessableEntity
	case kerr.IsRetriable(err):
		return http.StatusServiceUnavailable
	}
	return codeBroker
}

func isTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

func isInvalidRecord(err error) bool {
	return errors.Is(err, kerr.InvalidRecord) || errors.Is(err, kerr.InvalidTimestamp) || errors.Is(err, kerr.PolicyViolation)
}

func writeProblem(w http.ResponseWriter, p *problem) {
	if p.status() == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Basic realm="klamm", charset="UTF-8"`)
	}

	w.Header().Set("Content-Type", typeV2)
	w.WriteHeader(p.status())
	_, _ = w.Write(append(marshal(p), '\n')) // the client has gone
}

// marshal returns the JSON of a value whose type always has one.
func marshal(v any) []byte {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		panic(fmt.Sprintf("restproxy: cannot encode %T: %v", v, err))
	}
	return []byte(strings.TrimSuffix(text.String(), "\n"))
}
