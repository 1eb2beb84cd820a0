package connect

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/cli/app"
)

// warnings is a log handler that prints a connector's warnings as a command's own.
type warnings struct {
	app   *app.App
	attrs []slog.Attr
	// mayMiss is set once a source has warned that it can miss rows.
	mayMiss *atomic.Bool
	// said has the warnings so far, because a check may open a connector twice.
	said *sync.Map
}

func (warnings) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }

func (w warnings) Handle(_ context.Context, r slog.Record) error {
	r = r.Clone()
	r.AddAttrs(w.attrs...)
	var details []string
	for attr := range r.Attrs {
		if attr.Key != "event" {
			details = append(details, attr.String())
		} else if attr.Value.String() == "connect_transactions_hidden" {
			w.mayMiss.Store(true)
		}
	}
	if details != nil {
		r.Message += " (" + strings.Join(details, ", ") + ")"
	}
	if _, repeated := w.said.LoadOrStore(r.Message, true); !repeated {
		w.app.Say("warning: %s", r.Message)
	}
	return nil
}

func (w warnings) WithAttrs(attrs []slog.Attr) slog.Handler {
	return warnings{w.app, slices.Concat(w.attrs, attrs), w.mayMiss, w.said}
}

func (w warnings) WithGroup(string) slog.Handler { return w }
