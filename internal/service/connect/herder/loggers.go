package herder

import (
	"context"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	rootLogger = "root"
	// workerLogger has the name that Java's worker logs under. A connector's logger is named after its class.
	workerLogger = "org.apache.kafka.connect.runtime"
	maxLoggers   = 1000
)

// Level is the level that a user has set for a logger.
type Level struct {
	// Level is Log4j's name for the level.
	Level string `json:"level"`
	// LastModified is when it was set, in milliseconds since 1970.
	LastModified int64 `json:"last_modified"`

	level slog.Level
}

// Loggers holds levels by the names of Java's loggers: a name covers all that begin with it and a dot.
type Loggers struct {
	handler slog.Handler

	mu     sync.RWMutex // guards levels
	levels map[string]Level
}

func newLoggers(handler slog.Handler) *Loggers {
	return &Loggers{handler: handler, levels: map[string]Level{}}
}

// All returns the levels that were set.
func (l *Loggers) All() map[string]Level {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return maps.Clone(l.levels)
}

// Set sets the level of a logger and of those below it, and returns their names.
func (l *Loggers) Set(name, level string) (changed []string, err error) {
	parsed, err := parseLevel(level)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.levels[name]; !known && len(l.levels) >= maxLoggers {
		return nil, errorf(http.StatusBadRequest, "At most %d loggers can have a level.", maxLoggers)
	}
	l.levels[name] = parsed
	for other := range l.levels {
		if name == rootLogger || other == name || strings.HasPrefix(other, name+".") {
			l.levels[other], changed = parsed, append(changed, other)
		}
	}
	slices.Sort(changed)
	return changed, nil
}

func parseLevel(name string) (Level, error) {
	const step = slog.LevelInfo - slog.LevelDebug
	names := []string{"ALL", "TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF"}
	i := slices.Index(names, strings.ToUpper(name))
	if i < 0 {
		return Level{}, errorf(http.StatusNotFound, "invalid log level '%s'.", name)
	}
	return Level{names[i], time.Now().UnixMilli(), step * slog.Level(i-slices.Index(names, "INFO"))}, nil
}

func (l *Loggers) logger(name string) *slog.Logger { return slog.New(leveled{l.handler, l, name}) }

// find returns the level that applies to a logger, if a user has set one.
func (l *Loggers) find(name string) (Level, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for ; name != ""; name = name[:max(0, strings.LastIndexByte(name, '.'))] {
		if level, ok := l.levels[name]; ok {
			return level, true
		}
	}
	level, ok := l.levels[rootLogger]
	return level, ok
}

// leveled is a handler whose level users can change.
type leveled struct {
	slog.Handler
	loggers *Loggers
	name    string
}

// Enabled implements slog.Handler.
func (h leveled) Enabled(ctx context.Context, level slog.Level) bool {
	if set, ok := h.loggers.find(h.name); ok {
		return level >= set.level
	}
	return h.Handler.Enabled(ctx, level)
}

// WithAttrs implements slog.Handler.
func (h leveled) WithAttrs(attrs []slog.Attr) slog.Handler {
	return leveled{h.Handler.WithAttrs(attrs), h.loggers, h.name}
}

// WithGroup implements slog.Handler.
func (h leveled) WithGroup(name string) slog.Handler {
	return leveled{h.Handler.WithGroup(name), h.loggers, h.name}
}
