package node

import (
	"log/slog"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/process/logging"
)

// newLoggers returns the loggers of a node's components.
func newLoggers(h slog.Handler) *logging.Loggers {
	return logging.New(h,
		"api", "audit", "balancer", "commitlog", "coordinator", "delivery", "detector", "node", "quorum", "replica",
		"server", "telemetry", "tier")
}

// apiLoggers adapts loggers to api.Loggers.
type apiLoggers struct{ *logging.Loggers }

// Levels implements api.Loggers.
func (l apiLoggers) Levels() (levels []api.LoggerLevel) {
	for _, level := range l.Loggers.Levels() {
		levels = append(levels, api.LoggerLevel(level))
	}
	return levels
}
