package health

import (
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

func TestBackupsFailOnlyWhileAPointIsLateOrARestoreRuns(t *testing.T) {
	now := time.Now()
	old := &points.Summary{TakenAt: now.Add(-3 * time.Hour)}
	damage := []points.Damage{{Object: "data/7.log", Reason: "it is missing"}}

	for _, c := range []struct {
		status       points.Status
		want, detail string
	}{
		{points.Status{}, statusOK, "no complete point yet"},
		{points.Status{Newest: old}, statusOK, "3 h ago"}, // an idle cluster takes none
		{points.Status{Off: "the scope is none"}, statusOK, "the scope is none"},
		{points.Status{Newest: old, Cleanup: &tiering.Failure{Error: "denied"}}, StatusWarning, "denied"},
		{points.Status{Newest: old, Late: "the store is full"}, statusBad, "the store is full"},
		{points.Status{Off: "off", Restore: &points.RestoreStatus{Whole: true, Waiting: []int32{2}}}, statusBad, "broker 2"},
		{points.Status{Restore: &points.RestoreStatus{Topic: "orders", Damage: damage}}, statusBad, "data/7.log"},
	} {
		got := JudgeBackups(&c.status, now)
		if got.Status != c.want || !strings.Contains(got.Detail, c.detail) || (got.Try == "") != (c.want == statusOK) {
			t.Errorf("got %+v, want %s with %q", got, c.want, c.detail)
		}
	}
}
