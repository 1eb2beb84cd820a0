package rest

import (
	"errors"
	"net/http"
	"time"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/engine"
)

// viewIndex reads a materialized view for a query on another server.
func (a *api) viewIndex(c *call) error {
	var request engine.IndexRequest
	if err := c.read(&request); err != nil {
		return err
	}

	out := &indexWriter{w: c.w}
	switch err := c.ServeIndex(c.r.Context(), request, out, http.NewResponseController(c.w).Flush); {
	case err != nil && out.hasBegun: // the answer lacks its end, which tells the client
		return &apiError{status: http.StatusServiceUnavailable, err: err, sent: true}
	case errors.Is(err, materialize.ErrNoIndex):
		return &apiError{status: http.StatusConflict, err: err}
	default:
		return err
	}
}

// indexWriter writes the body of such an answer.
type indexWriter struct {
	w        http.ResponseWriter
	hasBegun bool
}

// Write implements io.Writer.
func (out *indexWriter) Write(p []byte) (int, error) {
	if !out.hasBegun {
		out.hasBegun = true
		out.w.Header().Set("Content-Type", "application/octet-stream")
	}

	_ = http.NewResponseController(out.w).SetWriteDeadline(time.Now().Add(writeTimeout))
	return out.w.Write(p)
}
