package node_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestHealthWarnsOfASaturatedDiskAndDoesNotFail(t *testing.T) {
	n := boot(t, plan{dir: t.TempDir()})
	cl := testclient.Connect(t, n.addr)
	diskLoad := func() health.Report {
		report, err := health.Check(t.Context(), cl, health.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return slices.DeleteFunc(report, func(r health.Result) bool { return r.Check != health.DiskLoad })
	}

	if got := diskLoad(); len(got) > 0 {
		t.Errorf("an idle node has %+v", got)
	}

	node.SaturateDisk(n.Node)
	got := diskLoad()
	if len(got) != 1 || got.Err() != nil || !strings.Contains(got[0].Detail, "/data on broker 1 was saturated for 100%") {
		t.Errorf("a saturated node has %+v", got)
	}
}
