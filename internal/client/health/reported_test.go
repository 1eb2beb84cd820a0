package health

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/client/statelog"
)

func TestAReportIsJudgedByWhoElseSpeaksForItsJobs(t *testing.T) {
	connector := func(state reports.State) []reports.Job {
		return []reports.Job{{Kind: reports.Connector, Name: "c", State: state, Tasks: []int{-1, 0}}}
	}
	worker := func(instance string, jobs []reports.Job) reports.Report {
		return reports.Report{Service: "connect", Instance: instance, StateTopic: "configs", Jobs: jobs}
	}

	working := worker("a", connector(reports.Running))
	silent := worker("node 1", connector(reports.Failed))
	silent.Silent = true
	silent.Unknown = "it has stopped reporting"

	group := workerGroup{Slots: []workerSlot{{workerJob{"c", 0}, "a"}, {workerJob{"c", 1}, "b"}}}
	group.Topics.Config = "configs"

	for want, found := range map[string]serviceFacts{
		"ok connect | bad 1 of 1 connector has failed": {
			reported: reported{current: []reports.Report{working, worker("b", connector(reports.Failed))}},
		},
		"unknown connect on node 1: it has stopped reporting | unknown connector c has no current report": {
			reported: reported{doubtful: []reports.Report{silent}},
		},
		"unknown connect on node 1: it has stopped reporting | ok none of 1": {
			reported: reported{current: []reports.Report{working}, doubtful: []reports.Report{silent}},
		},
		"ok connect | unknown connector c has no current report": { // it has lost its right, and its broker speaks for it
			beside:   []serviceHealth{{Name: "connect", place: "on node 1"}},
			reported: reported{doubtful: []reports.Report{silent}},
		},
		"ok connect | unknown a worker does not report on connector c": {
			reported: reported{current: []reports.Report{working}},
			groups:   serviceGroups{workers: []workerGroup{group}},
		},
	} {
		services := found.check(nil)[0]
		connectors := new(Cluster).findConnectors(t.Context(), &client.Client{}, &found).check()[0]

		got := fmt.Sprintf("%s %s | %s %s", services.Status, services.Detail, connectors.Status, connectors.Detail)
		if !strings.HasPrefix(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestASchedulersReportSaysHowLateItIs(t *testing.T) {
	late := []reports.Job{{State: reports.Running}, {State: reports.Failed, LagMs: 42_000}}
	if stall, unknown := findStall("later", nil, late); stall.Seconds() != 42 || unknown != nil {
		t.Errorf("got %s, %v", stall, unknown)
	}
}

func TestALostConfigTopicGetsTheRemedyThatBringsItBack(t *testing.T) {
	group := workerGroup{Slots: []workerSlot{{workerJob{"a\nb", 0}, "a"}}}
	group.Topics.Config = "configs"

	lost := &statelog.TopicError{Topic: "configs", Reason: "was deleted"}
	found := serviceFacts{groups: serviceGroups{workers: []workerGroup{group}}}
	found.current = []reports.Report{{
		Service:    "connect",
		StateTopic: "configs",
		Problem:    "a topic with its state is lost or unsafe: " + lost.Error(),
	}}

	connectors := new(Cluster).findConnectors(t.Context(), &client.Client{}, &found).check()[0].onOneLine()
	for _, r := range []Result{found.check(nil)[0], connectors} {
		if r.Try != "klamm topic restore configs, then restart the service" {
			t.Errorf("check %s says to try %q", r.Check, r.Try)
		}
	}
	if want := "connector a b may not run, because a worker cannot do its work"; connectors.Headline() != want {
		t.Errorf("the headline is %q", connectors.Headline())
	}
}

func TestNoConnectorInTroubleIsLeftOut(t *testing.T) {
	failed := reports.Job{Kind: reports.Connector, Name: "a\nb", State: reports.Failed}
	retrying := reports.Job{Kind: reports.Connector, Name: "r", State: reports.Retrying}
	unfed := reports.Job{Kind: reports.Connector, Name: "s", State: reports.Running, Uses: reports.Uses{Reads: []string{"t"}}}
	paused := unfed
	paused.State = reports.Paused

	for want, jobs := range map[string][]reports.Job{
		`a b; retrying after an error: r | klamm connect status 'a'$'\x0a''b'`: {failed, retrying},
		"no topic exists for connector s to read":                              {unfed},
		"none of 1 has failed":                                                 {paused},
	} {
		var found serviceFacts
		found.current = []reports.Report{{Service: "connect", Jobs: jobs}}

		r := new(Cluster).findConnectors(t.Context(), &client.Client{}, &found).check()[0].onOneLine()
		if got := r.Detail + " | " + r.Try; !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestQueriesBesideABrokerAreUnknownWithoutAReport(t *testing.T) {
	found := serviceFacts{beside: []serviceHealth{{Name: "sql", Topic: "commands", place: "on node 1"}}}
	if got := new(Cluster).findQueries(t.Context(), &client.Client{}, &found).check(); len(got) > 0 {
		t.Errorf("without queries, got %v", got)
	}

	found.beside[0].Queries = make([]struct{}, 1)
	got := new(Cluster).findQueries(t.Context(), &client.Client{}, &found).check()
	if len(got) != 1 || !got[0].IsUnknown() || got[0].Try != allowReports {
		t.Errorf("got %v", got)
	}
}

func TestAMissingRightOnTheReportsIsTheRemedy(t *testing.T) {
	group := workerGroup{Slots: []workerSlot{{workerJob{"c", 0}, "a"}}}
	group.Topics.Config = "configs"

	found := serviceFacts{
		beside: []serviceHealth{{Name: "sql", Topic: "commands", Queries: make([]struct{}, 1)}},
		groups: serviceGroups{workers: []workerGroup{group}},
	}
	found.err = kerr.TopicAuthorizationFailed

	connectors := new(Cluster).findConnectors(t.Context(), &client.Client{}, &found)
	queries := new(Cluster).findQueries(t.Context(), &client.Client{}, &found)
	for _, r := range []Result{found.check(nil)[0], connectors.check()[0], queries.check()[0]} {
		if !r.IsUnknown() || strings.Contains(r.Detail, "does not report") || r.Try != "let your user read topic _klamm_reports" {
			t.Errorf("got %v", r)
		}
	}

	queries.unrun = []string{"FAILED"}
	if r := queries.check()[0]; strings.Contains(r.Try, "klamm.services") || !strings.Contains(r.Try, allowReports) {
		t.Errorf("for a server that runs, got %v", r)
	}
	if try := healthOf(reports.Report{Silent: true}).try; !strings.Contains(try, "write topic _klamm_reports") {
		t.Errorf("for a silent service, got %q", try)
	}
}
