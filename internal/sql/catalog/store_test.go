package catalog

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/client/statelog"
)

func TestARecordThatCannotBeReadIsNotWritten(t *testing.T) {
	const deepestJSON = 10_000

	for depth, readable := range map[int]bool{deepestJSON: true, deepestJSON + 1: false} {
		r := Delete(SettingRecord, "a")
		nested := strings.Repeat("[", depth-1) + strings.Repeat("]", depth-1)
		r.Value = []byte(`{"version":1,"entry":"b","nested":` + nested + "}")

		s := InMemory()
		before, _ := s.Current()
		err := s.Commit(t.Context(), before, []statelog.Record{r})

		after, _ := s.Current()
		if (err == nil) != readable || (after.Head != before.Head) != readable || after.CheckReadable() != nil {
			t.Errorf("at depth %d: %v; the catalog has %v", depth, err, after.Unreadable)
		}
	}
}
