package logging

import (
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/process/audit"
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

func TestTheLevelOfAProcessDoesNotTurnTheAuditLogOff(t *testing.T) {
	var out strings.Builder
	h := audit.Always(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelError}))
	loggers := New(h, "api", "audit")

	for _, step := range [][2]string{{"klamm.api", ""}, {Root, "FATAL"}, {"klamm.audit", ""}} {
		loggers.Set(step[0], step[1])
		out.Reset()

		loggers.Logger("api").Warn("not an entry")
		slog.New(h).Warn("not an entry")
		audit.Log{Logger: loggers.Logger("audit")}.Change(audit.Entry{})
		audit.OfService(slog.New(h).With("service", "console")).Access(audit.Entry{})

		if got := out.String(); strings.Count(got, "event=audit_") != 2 || strings.Contains(got, "not an entry") {
			t.Errorf("after %s=%s, the log has:\n%s", step[0], step[1], got)
		}
	}
}

func TestAProgramWithAnEmbeddedNodeChoosesWhatItsHandlerGets(t *testing.T) {
	var out strings.Builder
	loggers := New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn}), "audit")

	audit.Log{Logger: loggers.Logger("audit")}.Change(audit.Entry{})
	if out.Len() > 0 {
		t.Errorf("the log has %s", &out)
	}
}
