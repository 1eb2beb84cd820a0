package health

import (
	"testing"

	"github.com/klamm/klamm/internal/protocol/saturation"
)

func TestAHungVolumeFailsAndAnAbandonedOneWarns(t *testing.T) {
	for _, hung := range []bool{true, false} {
		report := Report(judgeWALs([]int32{1, 2}, [][]saturation.WALProblem{nil, {{Text: "why", Hung: hung}}}))
		if len(report) != 1 || report[0].Detail != "on broker 2, why" || (report.Err() != nil) != hung {
			t.Errorf("hung %t: got %+v", hung, report)
		}
	}
}
