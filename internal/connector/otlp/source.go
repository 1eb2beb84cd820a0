// Package otlp has the source that receives logs, metrics and traces by OpenTelemetry's protocol over HTTP.
package otlp

import (
	"context"
	"errors"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/intake"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// maxRequests is how many requests may have their body in memory. Others wait.
	maxRequests = 16
	readTimeout = 30 * time.Second
	idleTimeout = 2 * time.Minute
	// shutdownTimeout is how long a closing task waits until its last answers are sent.
	shutdownTimeout = time.Second
)

// Source writes a JSON record for each log record, data point and span. It answers a request once Kafka has its records.
type Source struct{}

// Definition implements connect.Connector.
func (Source) Definition() connect.Definition {
	topic := func(signal, doc string) connect.Key {
		return connect.Key{Name: signal + ".topic", Default: "otel-" + signal, Required: true, Importance: connect.High, Doc: doc}
	}

	return intake.Definition("klamm.connect.OtlpSourceConnector", []string{"http", "https"}, "http://localhost:4318",
		topic("logs", "The topic for log records."),
		topic("metrics", "The topic for data points."),
		topic("traces", "The topic for spans."),
		connect.Key{Name: "bearer.token", Type: connect.KeyPassword, Doc: "A token that each request must present."},
		connect.Key{
			Name: "max.record.bytes", Type: connect.KeyInt, Default: "999000", Validate: connect.AtLeast(1),
			Doc: "A larger record is rejected, and the others of its request are stored. Keep it below the producer's limit.",
		},
	)
}

// Check implements connect.Checker.
func (Source) Check(_ context.Context, env connect.Env) error {
	_, err := intake.Endpoints(env)
	return err
}

// OpenSource implements connect.Source.
func (Source) OpenSource(ctx context.Context, env connect.SourceEnv) (connect.SourceTask, error) {
	endpoints, err := intake.Endpoints(env.Env)
	if err != nil {
		return nil, err
	}
	t := newTask(env.Env)
	t.memory = budget.PoolOf(ctx)

	// A trial stores nothing, so it could answer no request.
	if env.DryRun {
		return t, nil
	}
	for _, e := range endpoints {
		listener, err := e.Listen(env.Env)
		if err != nil {
			return nil, errors.Join(err, t.Close())
		}

		t.addresses = append(t.addresses, listener.Addr())
		t.running.Go(func() { t.serve(listener) })
	}
	return t, nil
}

type task struct {
	*intake.Queue
	env       connect.Env
	signals   map[string]signal // by path
	memory    *budget.Pool      // nil without a limit
	server    *http.Server
	addresses []net.Addr

	ctx     context.Context // of all requests; it ends with the task
	cancel  context.CancelCauseFunc
	running sync.WaitGroup

	requests chan struct{} // has an element for each request that may read its body
	decoding chan struct{} // has one while a request is decoded and queued

	refused, rejected intake.Counter
}

func newTask(env connect.Env) *task {
	t := &task{
		Queue:    intake.NewQueue(),
		env:      env,
		signals:  newSignals(),
		requests: make(chan struct{}, maxRequests),
		decoding: make(chan struct{}, 1),
	}
	t.ctx, t.cancel = context.WithCancelCause(context.Background())

	t.server = &http.Server{
		Handler:           t,
		BaseContext:       func(net.Listener) context.Context { return t.ctx },
		ReadHeaderTimeout: readTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    32 << 10,
		ErrorLog:          log.New(serverLog{t}, "", 0),
	}
	return t
}

// Poll implements connect.SourceTask. It fails if a listener has failed.
func (t *task) Poll(ctx context.Context) ([]connect.Record, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()

	records, err := t.Queue.Poll(ctx)
	if err != nil && t.ctx.Err() != nil {
		return nil, context.Cause(t.ctx)
	}
	return records, err
}

// Close implements connect.SourceTask. The requests that wait are told to try again.
func (t *task) Close() (err error) {
	t.cancel(nil)

	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	if t.server.Shutdown(ctx) != nil {
		err = t.server.Close()
	}

	t.running.Wait()
	return err
}

func (t *task) serve(listener net.Listener) {
	if err := t.server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		t.cancel(err)
	}
}

func (t *task) warnOfRefusal(reason string) {
	if count, due := t.refused.Add(1); due {
		t.env.Warn("a sender was refused", "event", "connect_sender_refused", "error", reason, "count", count)
	}
}

// serverLog turns the errors of package http, such as failed handshakes, into warnings.
type serverLog struct{ task *task }

// Write implements io.Writer.
func (l serverLog) Write(line []byte) (int, error) {
	// A health check connects and leaves.
	if text := strings.TrimSpace(string(line)); !strings.HasSuffix(text, ": EOF") && l.task.ctx.Err() == nil {
		l.task.warnOfRefusal(text)
	}
	return len(line), nil
}
