package logging

import (
	"io"
	"log/slog"

	"github.com/klamm/klamm/internal/foundation/text"
)

// NewJSONHandler is like slog.NewJSONHandler, and also escapes the characters that would control a terminal or hide text from
// the log's reader. The values stay the same.
func NewJSONHandler(w io.Writer, o *slog.HandlerOptions) slog.Handler {
	return slog.NewJSONHandler(text.JSONWriter{Writer: w}, o)
}
