package coordinator

import (
	"context"
	"log/slog"
)

// formerEvents repeats the log events of the group coordinator under the names that they had in release 0.2, so that filters for
// either name match.
type formerEvents struct{ slog.Handler }

// formerEvent returns the attribute with an event's former name, or nil if it has none.
func formerEvent(event string) []any {
	switch event {
	case "coordinator_load_failed":
		return []any{"event", "groups_load_failed"}
	case "coordinator_loaded":
		return []any{"event", "groups_loaded"}
	case "coordinator_reloaded", "coordinator_read_only", "coordinator_panicked":
		return []any{"event", "groups_reloaded"}
	case "coordinator_unusable":
		return []any{"event", "groups_unusable"}
	}
	return nil
}

// Handle implements slog.Handler.
func (h formerEvents) Handle(ctx context.Context, r slog.Record) error {
	if err := h.Handler.Handle(ctx, r); err != nil {
		return err
	}
	repeated, renamed := slog.NewRecord(r.Time, r.Level, r.Message, r.PC), false
	for a := range r.Attrs {
		if a.Key != "event" {
			repeated.AddAttrs(a)
		} else if former := formerEvent(a.Value.String()); former != nil {
			repeated.Add(former...)
			renamed = true
		}
	}
	if !renamed {
		return nil
	}
	return h.Handler.Handle(ctx, repeated)
}

// WithAttrs implements slog.Handler.
func (h formerEvents) WithAttrs(attrs []slog.Attr) slog.Handler {
	return formerEvents{h.Handler.WithAttrs(attrs)}
}

// WithGroup implements slog.Handler.
func (h formerEvents) WithGroup(name string) slog.Handler {
	return formerEvents{h.Handler.WithGroup(name)}
}
