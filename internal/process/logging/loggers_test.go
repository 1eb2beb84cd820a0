package logging

import (
	"io"
	"log/slog"
	"testing"
)

func TestOnlyItsOwnLevelTurnsTheAuditLogOff(t *testing.T) {
	loggers := New(slog.NewTextHandler(io.Discard, nil), "audit")

	for _, step := range []struct {
		logger, level string
		isOn          bool
	}{
		{Root, "ERROR", true},
		{"klamm.audit", "WARN", false},
		{"klamm.audit", "", true},
	} {
		loggers.Set(step.logger, step.level)
		if isOn := loggers.Logger("audit").Enabled(t.Context(), slog.LevelInfo); isOn != step.isOn {
			t.Errorf("after %s=%s, the audit log is on: %v", step.logger, step.level, isOn)
		}
	}
}
