package mirror

import (
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reports"
)

func TestAMirrorOwnsOnlyTheCopiesThatItStillWrites(t *testing.T) {
	job := jobOf(&mirrors.Description{
		Name:  "old",
		State: mirrors.StateStopped,
		Notes: []mirrors.Note{{What: "user ann cannot log in", Problem: true}},
		Topics: []mirrors.TopicDescription{
			{Name: "copy", State: mirrors.StateCopying},
			{Name: "promoted", State: mirrors.StatePromoted},
			{Name: "reversed", State: mirrors.StateCopying, Reversed: true},
		},
	})

	if got := fmt.Sprint(job.Owns, job.Reads); got != "[copy] [reversed]" {
		t.Errorf("it owns and reads %s", got)
	}
	if job.State != reports.Failed || job.Lag != reports.UnknownLag || strings.Contains(fmt.Sprint(job), "ann") {
		t.Errorf("%+v", job)
	}
}
