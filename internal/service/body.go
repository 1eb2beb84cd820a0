package service

import (
	"net/http"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/text"
)

// ReadBody returns the body of a request. It charges the request's account for it. Its error may be a *text.LimitError or
// a *budget.ExceededError.
func ReadBody(r *http.Request, limit int64) ([]byte, error) {
	if r.ContentLength > limit {
		return nil, &text.LimitError{Limit: limit}
	}

	return text.ReadAllBytes(budget.FromContext(r.Context()).Request(r.Body), limit)
}

// ReadJSON is ReadBody with a charge for decoding the body as JSON.
func ReadJSON(r *http.Request, limit int64) ([]byte, error) {
	body, err := ReadBody(r, limit)
	if err != nil {
		return nil, err
	}

	return body, budget.FromContext(r.Context()).Charge("the request", budget.JSONBytes(body))
}
