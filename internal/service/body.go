package service

import (
	"io"
	"net/http"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/text"
)

// readCopies is the memory for each byte of a body while its buffer grows.
const readCopies = 2

// ReadBody returns the body of a request. It charges the request's account as the bytes arrive, so that a client that only
// announces a large body holds no memory. Its error may be a *text.LimitError or a *budget.ExceededError.
func ReadBody(r *http.Request, limit int64) ([]byte, error) {
	if r.ContentLength > limit {
		return nil, &text.LimitError{Limit: limit}
	}

	return text.ReadAllBytes(chargedReader{r.Body, budget.FromContext(r.Context())}, limit)
}

type chargedReader struct {
	io.Reader
	account *budget.Account
}

// Read implements io.Reader.
func (r chargedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err := r.account.Charge("the request", readCopies*int64(n)); err != nil {
		return 0, err
	}

	return n, err
}
