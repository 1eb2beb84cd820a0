package java

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

const (
	// tick is how often the topics and the JVM are looked at.
	tick           = time.Second
	requestTimeout = 15 * time.Second
)

// ErrUnavailable says that this machine has no JVM that takes requests.
var ErrUnavailable = errors.New("the Java worker is not running")

func unavailable(reason error) error { return fmt.Errorf("%w: %w", ErrUnavailable, reason) }

// Options configure a Worker.
type Options struct {
	// Spec is the configuration of Klamm's worker.
	Spec *spec.Worker
	// Client is that worker's connection, and Link belongs to it.
	Client *client.Client
	Link   *store.Link
	// Configs and Offsets are that worker's.
	Configs *store.Configs
	Offsets *store.Offsets
	// Alone says that no other machine has a worker of this cluster, and Standalone that Configs are in memory.
	Alone, Standalone bool
	// Forbidden returns why no connector may run, or nil.
	Forbidden func() error
	// Logger receives the events and the output of the JVM.
	Logger *slog.Logger
}

// Worker is the Java side of one of Klamm's workers. It costs nothing until a connector or a request needs Java. Its
// methods are safe for concurrent use, and need Run.
type Worker struct {
	o       Options
	names   names
	secrets *secretSet
	jvm     supervisor

	turn   chan struct{} // guards topics
	topics *topics       // nil until they are needed

	mu   sync.Mutex // guards view
	view view
}

// New returns a worker. It starts nothing.
func New(o Options) *Worker {
	w := &Worker{o: o, names: namesOf(o), secrets: newSecretSet(o.Spec), turn: make(chan struct{}, 1)}
	w.jvm = supervisor{w: w, wake: make(chan struct{}, 1), changed: make(chan struct{})}

	return w
}

// Run keeps a JVM running while one is needed, until ctx ends.
func (w *Worker) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { w.jvm.run(ctx) })

	for client.Sleep(ctx, tick) {
		if w.current().topics != nil || len(w.connectors()) > 0 {
			w.tend(ctx)
			w.closeIfUnused()
		}
	}

	wg.Wait()
	w.close(ctx)
}

// tend refreshes the view, ends a trial that has passed, and removes what Java's workers should no longer have.
func (w *Worker) tend(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	v, err := w.refresh(ctx)
	if err != nil {
		return // the view has the error
	}

	w.advance(ctx, v, v.isolation.afterCalm(v.read.Sub(v.calmSince), v.connectors))

	wanted := w.connectors()
	for name := range v.connectors {
		if !belongsInJava(wanted[name]) {
			_ = w.Align(ctx, name) // the next tick tries again
		}
	}
}

// connectors returns Klamm's connectors that run in Java.
func (w *Worker) connectors() store.Snapshot {
	found := store.Snapshot{}
	for name, c := range w.o.Configs.Snapshot() {
		if c.InJava() {
			found[name] = c
		}
	}

	return found
}

func (w *Worker) stopTime() time.Duration {
	return w.o.Spec.Config.Millis("task.shutdown.graceful.timeout.ms") + exitTime
}

// Use calls f with the JVM, and starts that if necessary.
func (w *Worker) Use(ctx context.Context, f func(*API) error) error { return w.jvm.use(ctx, f) }

// Call sends a request about a connector to the JVM. path follows the connector's own. body and result may be nil.
func (w *Worker) Call(ctx context.Context, method, name, path string, body, result any) error {
	if err := w.Align(ctx, name); err != nil {
		return err
	}

	return w.Use(ctx, func(api *API) error {
		connector := "/connectors/" + url.PathEscape(name)

		// A JVM that has just started may not have read the connector yet.
		for hasStatus(api.call(ctx, http.MethodGet, connector, nil, nil), http.StatusNotFound) {
			if !client.Sleep(ctx, rebalancePause) {
				break
			}
		}

		return api.call(ctx, method, connector+path, body, result)
	})
}

// AlterOffsets stores offsets of a stopped connector, once its plugin has accepted them. Without any, it removes all.
func (w *Worker) AlterOffsets(ctx context.Context, name string, offsets []store.Offset) (err error) {
	if err := w.AwaitStop(ctx, name); err != nil {
		return err
	}

	if len(offsets) == 0 {
		err = w.Call(ctx, http.MethodDelete, name, "/offsets", nil, nil)
	} else {
		err = w.Call(ctx, http.MethodPatch, name, "/offsets", map[string]any{"offsets": offsets}, nil)
	}
	if err != nil {
		return err
	}

	// This also brings them into the file of a standalone worker.
	v, err := w.refresh(ctx)
	if err != nil {
		return err
	}
	return w.o.Offsets.NoteRestore(ctx, name, v.topics.restoreID())
}
