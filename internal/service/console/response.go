package console

import (
	"compress/gzip"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// maxExactDigits is how many digits every JavaScript number can hold.
	maxExactDigits = 15
	// minCompressedBytes is the size from which responses are compressed.
	minCompressedBytes = 16 << 10
)

// problem is a failure as the page receives it.
type problem struct {
	Code string `json:"code"`
	What string `json:"what"`
	Why  string `json:"why"`
	Try  string `json:"try"`
}

func problemOf(err error) problem {
	f := failure.From(err)
	if f.Try == failure.TryTimeout { // that is about flags
		f.Try = "klamm cluster health"
	}
	if name, _, _ := strings.Cut(f.Why, ":"); strings.HasSuffix(name, "_AUTHORIZATION_FAILED") { // its description only repeats the name
		f.Why = "the cluster's ACLs do not allow it (" + name + ")"
	}
	return problem{f.Code, withFieldNames(f.What), withFieldNames(f.Why), adviceWithoutFlags(f.Try)}
}

// firstFailure returns the first of some failures, or nil.
func firstFailure(fails []*failure.Error) error {
	if len(fails) == 0 {
		return nil
	}
	return fails[0]
}

func writeError(w http.ResponseWriter, err error) {
	p, status := problemOf(err), http.StatusUnprocessableEntity
	switch p.Code {
	case failure.CodeUsage, failure.CodeInput:
		status = http.StatusBadRequest
	case failure.CodeAuth:
		status = http.StatusForbidden
	case failure.CodeNotFound:
		status = http.StatusNotFound
	case failure.CodeExists:
		status = http.StatusConflict
	case failure.CodeNotHere:
		status = http.StatusNotImplemented
	case failure.CodeUnreachable, failure.CodeTimeout:
		status = http.StatusServiceUnavailable
	}
	if exceeded, ok := errors.AsType[*budget.ExceededError](err); ok {
		status = exceeded.HTTPStatus()
	}
	if outdated, ok := errors.AsType[*outdatedError](err); ok {
		status = http.StatusPreconditionFailed
		w.Header().Set("ETag", `"`+outdated.current+`"`)
	}
	if errors.Is(err, errNoSession) {
		p, status = problem{Code: failure.CodeAuth, What: errNoSession.Error()}, http.StatusUnauthorized
	}
	_ = writeJSON(w, nil, status, p) // strings can be encoded
}

// writeJSON sends v. It compresses a large response if r accepts that; r may be nil.
func writeJSON(w http.ResponseWriter, r *http.Request, status int, v any) error {
	body, err := marshal(v)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	if r == nil || len(body) < minCompressedBytes || !acceptsGzip(r) {
		w.WriteHeader(status)
		_, _ = w.Write(body) // the client may have gone
		return nil
	}
	w.Header().Set("Content-Encoding", "gzip")
	w.WriteHeader(status)
	compressor, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
	_, _ = compressor.Write(body)
	_ = compressor.Close()
	return nil
}

// marshal encodes v so that JSON.parse loses no digit.
func marshal(v any) ([]byte, error) {
	if v == nil {
		v = struct{}{}
	}
	text, err := json.Marshal(v)
	return quoteLongIntegers(text), err
}

// quoteLongIntegers turns the integers in valid JSON that JavaScript might round into strings.
func quoteLongIntegers(text []byte) []byte {
	var quoted []byte
	copied := 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			for i++; text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case c == '-' || isDigit(c):
			end, digits := scanNumber(text, i)
			if digits > maxExactDigits {
				quoted = append(append(quoted, text[copied:i]...), '"')
				quoted = append(append(quoted, text[i:end]...), '"')
				copied = end
			}
			i = end - 1
		}
	}
	if quoted == nil {
		return text
	}
	return append(quoted, text[copied:]...)
}

// scanNumber returns the end of the number at start, and its digits if it is an integer.
func scanNumber(text []byte, start int) (end, digits int) {
	integer := true
	for end = start; end < len(text) && (isDigit(text[end]) || strings.IndexByte("+-.eE", text[end]) >= 0); end++ {
		if isDigit(text[end]) {
			digits++
		} else if end > start {
			integer = false
		}
	}
	if !integer {
		return end, 0
	}
	return end, digits
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
