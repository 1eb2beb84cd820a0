package registryclient

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/data/schema"
)

// IsVerdict reports whether an error of the client is a verdict on a schema, which another attempt would not change. A 404
// without one of the registry's codes is no verdict: it comes from a proxy or a wrong URL.
func IsVerdict(err error) bool {
	if errors.Is(err, ErrUnusable) || errors.Is(err, schema.ErrTooLarge) {
		return true
	}
	refusal, ok := errors.AsType[*sr.ResponseError](err)
	if !ok {
		return false
	}
	switch refusal.StatusCode {
	case http.StatusConflict, http.StatusUnprocessableEntity, http.StatusRequestEntityTooLarge:
		return true
	}
	return refusal.StatusCode == http.StatusNotFound && IsNotFound(err)
}

// Brief shortens the error for an HTTP response, because a proxy may answer with a whole page. It returns other errors as they are.
func Brief(err error) error {
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
		return fmt.Errorf("HTTP status %d from %s: %.300s", refusal.StatusCode, refusal.URL, err.Error())
	}
	return err
}
