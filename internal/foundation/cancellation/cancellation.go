// Package cancellation lets callers recognize the errors of work whose context has ended.
package cancellation

import (
	"context"
	"errors"
	"fmt"
)

// Wrap returns err unchanged if it is nil or ctx has not ended. Otherwise the result also matches ctx.Err() and the cause
// of ctx. Libraries report one or the other, or only a consequence, such as a closed connection.
func Wrap(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil {
		return err
	}

	for _, reason := range []error{context.Cause(ctx), ctx.Err()} {
		if !errors.Is(err, reason) {
			err = fmt.Errorf("%w (%w)", err, reason)
		}
	}
	return err
}
