package scheduler

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// explains checks the only cause that explain gives for the schedulers' group.
func (f *fixture) explains(state, why string) {
	f.t.Helper()
	causes, err := explain.Group(f.t.Context(), f.cl, delay.Group(later))
	f.check(err)

	if len(causes) != 1 || causes[0].State != state || !strings.Contains(causes[0].Why, why) {
		f.t.Errorf("got %+v, want %s with %q", causes, state, why)
	}
}

func TestRecordsThatWaitForTheirTimeAreNeitherLagNorStuck(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createLater()
		s := f.start(Options{})
		f.send(f.record(time.Hour), f.record(time.Hour), f.record(0), f.record(0))
		f.await(2)
		time.Sleep(2 * time.Minute)

		described, fails := groups.Describe(t.Context(), f.cl, []string{delay.Group(later)}, groups.WithTimes)
		if len(fails) > 0 || described[0].Lag != 0 || described[0].LagSeconds != nil {
			t.Errorf("%+v, %v", described, fails)
		}
		if warnings := explain.CheckGroups(t.Context(), f.cl); len(warnings) > 0 {
			t.Error(warnings)
		}
		f.explains(explain.Moving, "is on time")

		s.stop()
		f.explains(explain.Stuck, "No scheduler serves")
	})
}

func TestHealthFindsAStalledSchedulerThatRunsAlone(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createLater()
		s := f.start(Options{})
		f.send(f.record(20 * time.Second))

		// The pending record has no key.
		compact := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}
		_, err := f.cl.Admin.AlterTopicConfigs(t.Context(), compact, target)
		f.check(err)
		time.Sleep(time.Minute)

		f.explains(explain.Stuck, "has been due for 40")
		if result := f.health(); !result.IsUnknown() {
			t.Errorf("without a report: %+v", result)
		}

		f.report(s)
		if result := f.health(); result.Status != "bad" || !strings.Contains(result.Detail, "cannot deliver its records on time") {
			t.Errorf("%+v", result)
		}
	})
}
