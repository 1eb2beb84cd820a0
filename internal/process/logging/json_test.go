package logging

import (
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestHiddenCharactersAreEscapedInLogs(t *testing.T) {
	var out strings.Builder
	loggers := New(NewJSONHandler(&out, &slog.HandlerOptions{}), "test")
	loggers.Logger("test").Info("joined", "group", "a\u202eb\u009b")

	recent := httptest.NewRecorder()
	loggers.Recent().ServeHTTP(recent, httptest.NewRequest("GET", "/", nil))
	for _, log := range []string{out.String(), recent.Body.String()} {
		if !strings.Contains(log, `"group":"a\u202eb\u009b"`) {
			t.Errorf("the log has %q", log)
		}
	}
}
