package debug

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/node/nodeconfig"
)

func TestDoctorWarnsOfAWriteAheadLogOnTheSameVolume(t *testing.T) {
	dir := t.TempDir()

	got := checkWALDirs(&nodeconfig.Config{LogDirs: []string{dir + "/data"}, WALDirs: []string{dir + "/wal"}})
	if len(got) != 1 || got[0].Status != warn || !strings.Contains(got[0].Detail, "same volume") {
		t.Errorf("got %+v", got)
	}
}
