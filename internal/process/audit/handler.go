package audit

import (
	"context"
	"log/slog"
	"slices"
)

// Always returns a handler that passes the audit log on to h at any level of h. A server's own handler is wrapped in it,
// because an operator who wants fewer lines does not mean to lose the record of who has changed what.
func Always(h slog.Handler) slog.Handler { return handler{Handler: h} }

// handler relies on slog's rule that Handle does not check the level again.
type handler struct {
	slog.Handler
	isAudit bool
}

// Enabled implements slog.Handler.
func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.isAudit && level >= slog.LevelInfo || h.Handler.Enabled(ctx, level)
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	namesAudit := func(a slog.Attr) bool { return a.Key == "logger" && a.Value.String() == LoggerName }
	isAudit := h.isAudit || slices.ContainsFunc(attrs, namesAudit)
	return handler{Handler: h.Handler.WithAttrs(attrs), isAudit: isAudit}
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	return handler{Handler: h.Handler.WithGroup(name), isAudit: h.isAudit}
}
