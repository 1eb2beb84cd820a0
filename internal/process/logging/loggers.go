// Package logging provides a logger for each component of a process. Levels can change at run time, repeated warnings are
// suppressed, and recent lines are kept in memory.
package logging

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/process/audit"
)

// levels are Kafka's names for log levels, with the levels that they stand for. The least verbose comes first.
var levels = []struct {
	name  string
	level slog.Level
}{
	{"FATAL", slog.LevelError + 4}, {"ERROR", slog.LevelError}, {"WARN", slog.LevelWarn},
	{"INFO", slog.LevelInfo}, {"DEBUG", slog.LevelDebug}, {"TRACE", slog.LevelDebug - 4},
}

// Root is the name of the parent of all loggers.
const Root = "root"

// prefix turns the name of a component into the name of its logger.
const prefix = "klamm."

// Level is the name of a logger with its effective level, such as INFO.
type Level struct{ Name, Level string }

// Loggers are the loggers of a process's components. Each has its own level, and all write to the handler that New
// was given and to a buffer of recent lines.
type Loggers struct {
	ring  *logRing
	names []string           // in the order of New
	all   map[string]*logger // by name; does not change

	mu   sync.Mutex // guards root and logger.own
	root slog.Level
}

// logger is the logger of a component.
type logger struct {
	logger *slog.Logger
	level  slog.LevelVar // the level in effect
	own    bool          // the level was set for this logger, and not for root
	// quietest is the highest level that it inherits from root. Only its own level turns the audit log off.
	quietest slog.Level
}

// New returns a logger for each component, writing to h. The level of root is that of h, or INFO if h takes nothing,
// since the buffer still does.
func New(h slog.Handler, components ...string) *Loggers {
	l := &Loggers{ring: &logRing{}, all: make(map[string]*logger, len(components)), root: levelOf(h)}
	repeats := newRepeats()
	ring := NewJSONHandler(l.ring, &slog.HandlerOptions{Level: slog.LevelDebug - 4})
	for _, component := range components {
		name := prefix + component
		l.names = append(l.names, name)
		one := &logger{quietest: levels[0].level}
		if name == audit.LoggerName {
			one.quietest = max(levelOf(h.WithAttrs([]slog.Attr{slog.String("logger", name)})), slog.LevelInfo)
		}
		one.level.Set(min(l.root, one.quietest))
		both := &logHandler{level: &one.level, given: h, ring: ring, repeats: repeats}
		one.logger = slog.New(both.WithAttrs([]slog.Attr{slog.String("logger", name)}))
		l.all[name] = one
	}
	return l
}

// levelOf returns the lowest level that a handler takes, or INFO if it takes nothing.
func levelOf(h slog.Handler) slog.Level {
	lowest := slog.LevelInfo
	for _, n := range levels {
		if h.Enabled(context.Background(), n.level) {
			lowest = n.level
		}
	}
	return lowest
}

// Logger returns the logger of a component that was passed to New.
func (l *Loggers) Logger(component string) *slog.Logger { return l.all[prefix+component].logger }

// Recent returns a handler that serves the most recent lines, one JSON object each.
func (l *Loggers) Recent() http.Handler { return l.ring }

// Levels returns all loggers with their effective levels, beginning with root.
func (l *Loggers) Levels() []Level {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := []Level{{Name: Root, Level: levelName(l.root)}}
	for _, name := range l.names {
		list = append(list, Level{Name: name, Level: levelName(l.all[name].level.Level())})
	}
	return list
}

// Set sets the level of a logger. An empty level makes it inherit the level of root.
func (l *Loggers) Set(name, level string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	to := l.root
	for _, n := range levels {
		if n.name == level {
			to = n.level
		}
	}
	if name == Root {
		l.root = to
		for _, one := range l.all {
			if !one.own {
				one.level.Set(min(to, one.quietest))
			}
		}
		return
	}
	if one := l.all[name]; one != nil {
		one.own = level != ""
		if !one.own {
			to = min(to, one.quietest)
		}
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
