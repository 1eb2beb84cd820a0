package cluster

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/health"
)

func TestAClusterWithUnknownChecksIsNotCalledHealthy(t *testing.T) {
	warning := health.Result{Check: health.SingleCopies, Status: health.StatusWarning, Detail: "detail", Try: "remedy"}
	unknown := health.Incomplete(health.Queries, "", "")

	for want, checks := range map[string]health.Report{
		"healthy, with a warning: detail; try: remedy\n":                              {warning},
		"warning: detail; try: remedy\nno check has failed, but queries is unknown\n": {warning, unknown},
	} {
		var said strings.Builder
		a := apptest.Discard()
		a.Err = &said

		sum(a, checks)
		if said.String() != want {
			t.Errorf("got %q, want %q", said.String(), want)
		}
	}
}
