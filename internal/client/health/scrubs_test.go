package health

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/saturation"
)

func TestHealthGivesTheAgeOfTheOldestCheck(t *testing.T) {
	const day = 86400
	recent := saturation.Scrub{Dir: "/a", Complete: true, AgeSeconds: day}

	for _, test := range []struct {
		other        saturation.Scrub
		status, text string
	}{
		{saturation.Scrub{Dir: "/b", Complete: true, AgeSeconds: 3 * day, Repairs: 4}, statusOK, "is 3 d old"},
		{saturation.Scrub{Dir: "/b", AgeSeconds: 60}, statusOK, "is 24 h old; the first one of 1 more has yet to end"},
		{saturation.Scrub{Dir: "/b", AgeSeconds: 8 * day}, StatusWarning, "/b on broker 2 was not checked for 8 d"},
		{saturation.Scrub{Dir: "/b", Repairs: 5}, StatusWarning, "/b on broker 2 has needed 5 repairs"},
	} {
		got := judgeScrubs([]int32{1, 2}, [][]saturation.Scrub{{recent}, {test.other}})
		if len(got) != 1 || got[0].Status != test.status || !strings.Contains(got[0].Detail, test.text) {
			t.Errorf("with %+v: %v", test.other, got)
		}
	}

	if got := judgeScrubs([]int32{1}, [][]saturation.Scrub{{{Dir: "/a", AgeSeconds: 60}}}); got != nil {
		t.Errorf("on a new node: %v", got)
	}
}
