package service

import (
	"io"
	"net/http"

	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/process/budget"
)

// maxTrustedLength is the longest body that gets its memory at once. A longer one gets it as it arrives, so that a request cannot
// take much more than it sends.
const maxTrustedLength = 32 << 10

// ReadBody returns the body of a request. It charges the request's account for it. Its error may be a *text.LimitError or
// a *budget.ExceededError.
func ReadBody(r *http.Request, limit int64) ([]byte, error) {
	if r.ContentLength > limit {
		return nil, &text.LimitError{Limit: limit}
	}

	body := budget.FromContext(r.Context()).Request(r.Body)
	if r.ContentLength <= 0 || r.ContentLength > maxTrustedLength {
		return text.ReadAllBytes(body, limit)
	}

	data := make([]byte, r.ContentLength)
	if _, err := io.ReadFull(body, data); err != nil {
		return nil, err
	}
	return data, nil
}

// ReadJSON is ReadBody with a charge for decoding the body as JSON.
func ReadJSON(r *http.Request, limit int64) ([]byte, error) {
	body, err := ReadBody(r, limit)
	if err != nil {
		return nil, err
	}

	return body, budget.FromContext(r.Context()).Charge("the request", budget.JSONBytes(body))
}
