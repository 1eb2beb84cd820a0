package herder

import (
	"context"
	"net/http"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/foundation/panics"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/connect/task"
)

// Signal stores a signal for a source, and restarts its first task, which then reads it. A paused or stopped connector gets the
// signal when it resumes.
func (h *Herder) Signal(ctx context.Context, name string, signal []byte) error {
	if worker, err := h.javaOf(ctx, name); err != nil {
		return err
	} else if worker != nil {
		return errorf(http.StatusBadRequest, "Connector %s runs in Java, so send signals as its plugin describes.", name)
	}

	s, err := h.parsed(ctx, name)
	if err != nil {
		return err
	}

	signaler, ok := s.Plugin.(connect.Signaler)
	if !ok {
		return errorf(http.StatusBadRequest, "Connector %s takes no signals; only connectors that capture changes do.", name)
	}

	env := s.Env(0, h.Loggers.logger(s.Plugin.Definition().Class).With("connector", name))
	if err := panics.Catch(func() error { return signaler.CheckSignal(ctx, env, signal) }); err != nil {
		return errorf(http.StatusBadRequest, "The connector cannot follow this signal: %s", s.Scrub(err.Error()))
	}

	err = h.withSourceOffsets(ctx, s, func(o *task.SourceOffsets, _ []store.Offset) error { return o.AddSignal(ctx, signal) })
	if err != nil {
		return err
	}

	return h.changeConnector(ctx, name, func(c store.Connector) ([]store.Record, error) {
		if len(c.Tasks) == 0 {
			return nil, nil
		}
		return []store.Record{store.RestartTaskRecord(store.Job{Connector: name})}, nil
	})
}
