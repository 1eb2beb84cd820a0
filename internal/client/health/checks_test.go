package health

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestTheReferenceListsEveryCheck(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/cluster-reference.md")
	if err != nil {
		t.Fatal(err)
	}

	for _, d := range definitions {
		holds := "no"
		if d.HoldsUpRestart {
			holds = "yes"
		}

		row := fmt.Sprintf("\n| %s | %s |", strings.ReplaceAll(d.Name, "_", " "), holds)
		if !strings.Contains(string(page), row) {
			t.Errorf("the reference lacks the row %q", row)
		}
	}
}

func TestDisksAreUnknownIfABrokerDoesNotReportThem(t *testing.T) {
	dirs := kadm.DescribedAllLogDirs{1: {"/a": {Broker: 1, Dir: "/a", TotalBytes: 1000, UsableBytes: 100}}}

	for want, err := range map[string]error{
		"broker 2 has not reported it: no answer in 5 s":             context.DeadlineExceeded,
		"broker 2 has not reported it: CLUSTER_AUTHORIZATION_FAILED": kerr.ClusterAuthorizationFailed,
	} {
		s := &Cluster{withoutDirs: unanswered{2: err}}
		report := Report(s.checkDirs(dirs, 5))
		for _, k := range report {
			if !k.IsUnknown() || k.Detail != want {
				t.Errorf("got %+v, want %q", k, want)
			}
		}
		if err := report.Err(); err != nil {
			t.Errorf("what is unknown fails the report: %v", err)
		}

		if k := s.checkDirs(dirs, 20)[1]; k.Status != statusBad {
			t.Errorf("a silent broker hides the full disk of another: %+v", k)
		}
	}
}

func TestMinISRIsUnknownIfItIsMissingWhereItMatters(t *testing.T) {
	s, _, _, _ := broken()
	if k := s.checkPartitions(map[string]int{"gone": 2})[2]; !k.IsUnknown() || !strings.HasSuffix(k.Detail, "thin/0") {
		t.Errorf("%+v", k)
	}
	if k := s.checkPartitions(map[string]int{"thin": 1})[2]; k.Status != statusOK {
		t.Errorf("%+v", k)
	}
}
