package node

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/broker/api"
)

// levels are Kafka's names for log levels, with the levels that they stand for. The least verbose comes first.
var levels = []struct {
	name  string
	level slog.Level
}{
	{"FATAL", slog.LevelError + 4}, {"ERROR", slog.LevelError}, {"WARN", slog.LevelWarn},
	{"INFO", slog.LevelInfo}, {"DEBUG", slog.LevelDebug}, {"TRACE", slog.LevelDebug - 4},
}

// loggerNames are the names of all loggers except root.
var loggerNames = []string{"klamm.api", "klamm.audit", "klamm.commitlog", "klamm.coordinator", "klamm.delivery", "klamm.detector", "klamm.node", "klamm.quorum", "klamm.replica", "klamm.server", "klamm.telemetry"}

// loggers are the loggers of a node's components. Each has its own level, and all write to the handler that the
// node was given and to a buffer of recent lines. They implement api.Loggers.
type loggers struct {
	ring *logRing
	all  map[string]*logger // by name; does not change

	mu   sync.Mutex // guards root and logger.own
	root slog.Level
}

// logger is the logger of a component.
type logger struct {
	logger *slog.Logger
	level  slog.LevelVar // the level in effect
	own    bool          // the level was set for this logger, and not for root
}

// newLoggers returns loggers that write to h. The level of root is that of h, or INFO if h takes nothing, since the
// buffer still does.
func newLoggers(h slog.Handler) *loggers {
	l := &loggers{ring: &logRing{}, all: make(map[string]*logger, len(loggerNames)), root: slog.LevelInfo}
	for _, n := range levels {
		if h.Enabled(context.Background(), n.level) {
			l.root = n.level
		}
	}
	repeats := newRepeats()
	ring := slog.NewJSONHandler(l.ring, &slog.HandlerOptions{Level: slog.LevelDebug - 4})
	for _, name := range loggerNames {
		one := &logger{}
		one.level.Set(l.root)
		both := &logHandler{level: &one.level, given: h, ring: ring, repeats: repeats}
		one.logger = slog.New(both.WithAttrs([]slog.Attr{slog.String("logger", name)}))
		l.all[name] = one
	}
	return l
}

// of returns the logger of a component.
func (l *loggers) of(name string) *slog.Logger { return l.all["klamm."+name].logger }

// Levels implements api.Loggers.
func (l *loggers) Levels() []api.LoggerLevel {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := []api.LoggerLevel{{Name: api.RootLogger, Level: levelName(l.root)}}
	for _, name := range loggerNames {
		list = append(list, api.LoggerLevel{Name: name, Level: levelName(l.all[name].level.Level())})
	}
	return list
}

// Set implements api.Loggers.
func (l *loggers) Set(name, level string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	to := l.root
	for _, n := range levels {
		if n.name == level {
			to = n.level
		}
	}
	if name == api.RootLogger {
		l.root = to
		for _, one := range l.all {
			if !one.own {
				one.level.Set(to)
			}
		}
		return
	}
	if one := l.all[name]; one != nil {
		one.own = level != ""
		one.level.Set(to)
	}
}

// levelName returns Kafka's name for a level.
func levelName(l slog.Level) string {
	for _, n := range levels {
		if l >= n.level {
			return n.name
		}
	}
	return levels[len(levels)-1].name
}

// logHandler passes on the lines of a logger that its level allows. It does not ask the level of the given handler,
// which was only the initial one.
type logHandler struct {
	level       *slog.LevelVar
	given, ring slog.Handler
	repeats     *repeats
	sum         uint64 // hash of the attributes, for repeats
}

// Enabled implements slog.Handler.
func (h *logHandler) Enabled(_ context.Context, l slog.Level) bool { return l >= h.level.Level() }

// Handle implements slog.Handler.
func (h *logHandler) Handle(ctx context.Context, r slog.Record) error {
	r, ok := h.repeats.once(h.sum, r)
	if !ok {
		return nil
	}
	return errors.Join(h.ring.Handle(ctx, r), h.given.Handle(ctx, r.Clone()))
}

// WithAttrs implements slog.Handler.
func (h *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &logHandler{h.level, h.given.WithAttrs(slices.Clone(attrs)), h.ring.WithAttrs(attrs), h.repeats, h.repeats.sum(h.sum, attrs...)}
}

// WithGroup implements slog.Handler.
func (h *logHandler) WithGroup(name string) slog.Handler {
	return &logHandler{h.level, h.given.WithGroup(name), h.ring.WithGroup(name), h.repeats, h.sum}
}
