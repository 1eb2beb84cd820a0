package coordinator

import (
	"log/slog"
	"strings"
	"testing"
)

func TestARenamedEventIsLoggedUnderBothNames(t *testing.T) {
	var out strings.Builder
	log := slog.New(formerEvents{slog.NewTextHandler(&out, nil)}).With("partition", 3)
	log.Info("loaded", "event", "coordinator_loaded", "records", 7)
	log.Info("writable", "event", "coordinator_writable")
	log.Error("bug", "event", "coordinator_panicked")
	for _, want := range []string{"event=groups_reloaded", "partition=3 event=coordinator_loaded records=7\n",
		"partition=3 event=groups_loaded records=7\n", "msg=writable"} {
		if strings.Count(out.String(), want) != 1 {
			t.Errorf("want %q once in:\n%s", want, &out)
		}
	}
}
