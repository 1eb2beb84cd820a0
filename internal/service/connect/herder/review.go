package herder

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/task"
)

// reviewTimeout is how long a request waits for the other system. It leaves time to store the configuration.
const reviewTimeout = 5 * time.Second

// Review checks the configuration of a built-in connector as "klamm connect check" does, except that it reads no records. Its
// error joins a *connect.KeyError for each problem. Neither that nor the warnings show a secret.
//
// An outage of the other system is only a warning: connectors are often deployed before their systems, and changed during an
// outage. So is a missing file or table, which may come later. A file may also be on another worker's machine.
func (h *Herder) Review(ctx context.Context, config map[string]string) (warnings []string, err error) {
	// A configuration that a user has read and edited needs the stored secrets to log in.
	config = maps.Clone(config)
	if stored := h.configs.Snapshot()[config["name"]]; !stored.InJava() && stored.Config["connector.class"] == config["connector.class"] {
		h.o.Worker.Mask(stored).Restore(config, stored.Config)
	}

	c, err := h.o.Worker.ParseNew(config)
	if err != nil {
		return nil, err
	}

	// A standalone worker creates its connectors at each start. One that fails then must not keep the others from running.
	if c.IsTrusted() {
		return c.ShownWarnings(), nil
	}

	var mu sync.Mutex // guards warnings, because any goroutine of a connector may warn
	warnings = c.ShownWarnings()
	env := c.Env(0, slog.New(slog.DiscardHandler))
	env.ShowWarning = func(text string) {
		mu.Lock()
		defer mu.Unlock()

		if text = c.Scrub(text); !slices.Contains(warnings, text) {
			warnings = append(warnings, text)
		}
	}

	limited, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()

	err = task.CheckSystems(limited, c, env)
	if err != nil && (connect.IsRetriable(err) || limited.Err() != nil || errors.Is(err, fs.ErrNotExist)) {
		env.ShowWarning("the connector could not be checked, and its tasks will wait: " + err.Error())
		err = nil
	}

	var problems []error
	for _, p := range spec.KeyErrors(err) {
		problems = append(problems, &connect.KeyError{Key: cmp.Or(p.Key, "connector.class"), Reason: c.Scrub(p.Reason)})
	}

	return warnings, errors.Join(problems...)
}
