package generate

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/klamm/klamm/internal/client/health"
)

func TestWhatIsGeneratedIsAlwaysTheSame(t *testing.T) {
	for name, content := range Grafana() {
		if !bytes.Equal(content, Grafana()[name]) {
			t.Errorf("%s differs from one call to the next", name)
		}
	}
	if !bytes.Equal(Prometheus(nil, nil), Prometheus(nil, nil)) {
		t.Error("the configuration differs from one call to the next")
	}
}

func TestTheScrapeConfigurationReadsBothPagesOfEachTarget(t *testing.T) {
	got := string(Prometheus([]string{"a:9644", `b"c:1`}, []string{"sql:8088"}))
	for text, n := range map[string]int{
		"job_name: klamm\n": 1, "job_name: klamm-detail\n": 1, "job_name: klamm-services\n": 1,
		"metrics_path: /metrics\n": 2, "metrics_path: /metrics/detail\n": 1,
		`- "sql:8088"`: 1, `- "a:9644"`: 2, `- "b\"c:1"`: 2, "- " + AlertsFile: 1,
	} {
		if strings.Count(got, text) != n {
			t.Errorf("%q is there %d times, want %d:\n%s", text, strings.Count(got, text), n, got)
		}
	}
	if none := string(Prometheus(nil, nil)); strings.Count(none, `"`+DefaultTarget+`"`) != 2 {
		t.Errorf("without targets it does not read the default one:\n%s", none)
	}
}

func TestEachAlertSaysWhatItMeansAndWhichCommandHelps(t *testing.T) {
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr, For    string
				Labels, Annotations map[string]string
			}
		}
	}
	if err := yaml.Unmarshal(Alerts(), &file); err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`job="([^"]*)"`).FindAllSubmatch(Alerts(), -1) {
		if job := string(m[1]); job != Job && job != DetailJob && job != ServicesJob {
			t.Errorf("Prometheus does not scrape a job %q", job)
		}
	}
	names := make(map[string]bool)
	checks := make(map[string]string)
	for _, g := range file.Groups {
		for _, a := range g.Rules {
			checks[a.Alert] = a.Annotations["check"]
			if names[a.Alert] || !strings.HasPrefix(a.Alert, "Klamm") {
				t.Errorf("%s appears twice, or does not begin with Klamm", a.Alert)
			}
			names[a.Alert] = true
			runbook := a.Annotations["runbook"]
			parts := []string{a.Expr, a.For, a.Annotations["summary"], a.Annotations["description"]}
			if slices.Contains(parts, "") || !strings.Contains(runbook, "klamm ") && !strings.Contains(runbook, "klamm_") {
				t.Errorf("%s lacks a part: %+v", a.Alert, a)
			}
			if !slices.Contains([]string{"critical", "warning", "info"}, a.Labels["severity"]) {
				t.Errorf("%s has the severity %q", a.Alert, a.Labels["severity"])
			}
		}
	}
	for _, d := range health.Definitions() {
		for _, alert := range d.Alerts {
			if checks[alert] != d.Name {
				t.Errorf("the check %s has the alert %s, which is missing or names the check %q", d.Name, alert, checks[alert])
			}
		}
	}
	if len(names) < 20 {
		t.Errorf("there are only %d alerts", len(names))
	}
}

func TestEachCheckOfHealthHasAnAlertOrAReason(t *testing.T) {
	reasons := map[string]string{
		health.Topics:          "it says that the caller cannot describe a topic; the faults behind that have their own alerts",
		health.SingleCopies:    "an operator has chosen one replica, and KlammOfflinePartitions fires when it is lost",
		health.MissingReplicas: "the balancer adds them by itself, and KlammUnderMinISR fires if a failure comes first",
		health.Leaders:         "uneven leaders cost only speed, and KlammSlowRequests fires when clients notice",
		health.Balancer: "a stalled move stops no client; its causes, such as a full disk or a lost node, have " +
			"their own alerts",
		health.Scrubs:        "a late scrub or a past repair stops no client, and KlammDamagedRecords fires while damage lasts",
		health.Erasures:      "an erasure waits for nodes, disks and the store, whose failures have their own alerts",
		health.FeatureLevels: "an operator leaves the levels low on purpose, for as long as a rollback must be possible",
		health.WALDirs:       "a node abandons a failed volume and keeps working; KlammSlowRequests fires when clients notice",
	}

	for _, d := range health.Definitions() {
		if _, excused := reasons[d.Name]; excused == (len(d.Alerts) > 0) {
			t.Errorf("the check %s needs either alerts or a reason to have none, and has the alerts %v", d.Name, d.Alerts)
		}
	}
}

// TestBoardsFitGrafana checks what Grafana 10 wants of a dashboard that is imported.
func TestBoardsFitGrafana(t *testing.T) {
	uids := make(map[string]bool)
	for name, content := range Grafana() {
		var d struct {
			UID           string
			Title         string
			SchemaVersion int
			Templating    struct {
				List []struct{ Name, Type string }
			}
			Panels []struct {
				ID         int
				Type       string
				Title      string
				Datasource struct{ UID string }
				GridPos    struct{ H, W, X, Y int }
				Targets    []struct{ Expr, RefID string }
			}
		}
		if err := json.Unmarshal(content, &d); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if d.UID+".json" != name || uids[d.UID] || len(d.UID) > 40 || d.SchemaVersion < 39 {
			t.Errorf("%s: uid %q, schema %d", name, d.UID, d.SchemaVersion)
		}
		uids[d.UID] = true
		known := map[string]bool{"__rate_interval": true}
		for i, v := range d.Templating.List {
			known[v.Name] = true
			if (i == 0) != (v.Type == "datasource") {
				t.Errorf("%s: variable %d is a %s", name, i, v.Type)
			}
		}
		taken := make(map[[2]int]string)
		variables := regexp.MustCompile(`\$(\w+)`)
		for _, p := range d.Panels {
			for x := p.GridPos.X; x < p.GridPos.X+p.GridPos.W; x++ {
				for y := p.GridPos.Y; y < p.GridPos.Y+p.GridPos.H; y++ {
					if other, ok := taken[[2]int{x, y}]; ok || x >= 24 {
						t.Fatalf("%s: %s lies on %q, or beside the board", name, p.Title, other)
					}
					taken[[2]int{x, y}] = p.Title
				}
			}
			if p.Type == "row" {
				continue
			}
			if p.Datasource.UID != "${datasource}" || len(p.Targets) == 0 {
				t.Errorf("%s: %s asks %q for %d queries", name, p.Title, p.Datasource.UID, len(p.Targets))
			}
			for _, q := range p.Targets {
				for _, v := range variables.FindAllStringSubmatch(q.Expr, -1) {
					if !known[v[1]] {
						t.Errorf("%s: %s uses the variable %s, which the board does not have", name, p.Title, v[1])
					}
				}
			}
		}
	}
	for _, want := range []string{"klamm-overview", "klamm-topics", "klamm-groups", "klamm-clients", "klamm-node"} {
		if !uids[want] {
			t.Errorf("there is no board %s", want)
		}
	}
}
