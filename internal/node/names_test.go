package node_test

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/generate"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// documented is a row of docs/reference/metrics.md.
type documented struct {
	kind   string
	labels []string
}

// documentedMetrics reads the tables of docs/reference/metrics.md: name, type and labels are the first three columns.
func documentedMetrics(t *testing.T) map[string]documented {
	t.Helper()
	text, err := os.ReadFile("../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile("`([a-zA-Z_0-9*]+)`")
	rows := make(map[string]documented)
	for line := range strings.Lines(string(text)) {
		cells := strings.Split(line, "|")
		if len(cells) < 6 {
			continue
		}
		name := names.FindStringSubmatch(cells[1])
		if name == nil {
			continue
		}
		if _, twice := rows[name[1]]; twice {
			t.Errorf("docs/reference/metrics.md names %s twice", name[1])
		}
		d := documented{kind: strings.TrimSpace(cells[2])}
		for _, l := range names.FindAllStringSubmatch(cells[3], -1) {
			d.labels = append(d.labels, l[1])
		}
		if strings.TrimSpace(cells[4]) == "" {
			t.Errorf("docs/reference/metrics.md does not say what %s means", name[1])
		}
		rows[name[1]] = d
	}
	if len(rows) < 100 {
		t.Fatalf("docs/reference/metrics.md has %d rows", len(rows))
	}
	return rows
}

// find returns the row of a name: its own, or that of names which begin like it.
func find(rows map[string]documented, name string) (documented, bool) {
	if d, ok := rows[name]; ok {
		return d, true
	}
	for n, d := range rows {
		if prefix, many := strings.CutSuffix(n, "*"); many && strings.HasPrefix(name, prefix) {
			return documented{kind: d.kind, labels: nil}, true
		}
	}
	return documented{}, false
}

// notAlways are documented metrics that the work of this test does not bring about, with the reason.
func notAlways() map[string]string {
	m := map[string]string{
		"klamm_certificate_expiration_timestamp_seconds": "the node has no certificate",
		"klamm_client_*":                "no client pushes its metrics",
		"klamm_telemetry_refused_total": "no push is refused",
	}
	for _, name := range []string{"local_bytes", "remote_bytes", "pending_bytes", "upload_lag_seconds", "cache_bytes",
		"failing_partitions", "store_differs", "uploaded_bytes_total", "downloaded_bytes_total", "errors_total", "repairs_total"} {
		m["klamm_tier_"+name] = "the node has no store; the tests of package tier read them"
	}
	for _, name := range []string{"newest_timestamp_seconds", "unsaved_seconds", "late", "hold_seconds",
		"uploaded_bytes_total", "restoring"} {
		m["klamm_backup_"+name] = "the node has no store; the tests of package restorepoint read them"
	}
	for _, name := range []string{"consumergroup_stuck", "consumergroup_unknown_partitions", "consumergroup_uncommitted_records",
		"sharegroup_lag", "sharegroup_lag_seconds", "queue_waiting_jobs", "queue_running_jobs", "queue_dead_jobs",
		"queue_paused", "queue_unserved_jobs", "topic_held_partitions"} {
		m["klamm_"+name] = "it takes a queue or a fault; the tests of package lag read them"
	}
	for _, name := range []string{"dropped_records_total", "early_evictions_total", "ids", "loading_partitions"} {
		m["klamm_dedup_"+name] = "no topic has a window; the tests of package replica read them"
	}
	if _, err := os.ReadFile("/proc/self/io"); err != nil {
		m["kafka_server_kafkaserver_linux_disk_read_bytes"] = "the system does not tell"
		m["kafka_server_kafkaserver_linux_disk_write_bytes"] = "the system does not tell"
	}
	if runtime.GOOS != "linux" {
		m["kafka_network_socketserver_networkprocessoravgidle_percent"] = "Linux only"
		m["kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent"] = "Linux only"
	}
	return m
}

// busy is both pages of a node that has done some work.
func busy(t *testing.T) (all exposed, pages map[string]exposed) {
	t.Helper()
	w := watch(t)
	var quotas []kadm.AlterClientQuotaOp
	for _, key := range []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage"} {
		quotas = append(quotas, kadm.AlterClientQuotaOp{Key: key, Value: 1e9})
	}
	if _, err := kadm.NewClient(w.cl).AlterClientQuotas(context.Background(), []kadm.AlterClientQuotaEntry{{Entity: kadm.ClientQuotaEntity{{Type: "client-id"}}, Ops: quotas}}); err != nil {
		t.Fatal(err)
	}
	team := kadm.AlterClientQuotaEntry{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("payments")}},
		Ops: []kadm.AlterClientQuotaOp{{Key: "klamm.team.version", Value: 1},
			{Key: "klamm.team.producer_byte_rate", Value: 1e9}},
	}
	if _, err := kadm.NewClient(w.cl).AlterClientQuotas(context.Background(), []kadm.AlterClientQuotaEntry{team}); err != nil {
		t.Fatal(err)
	}
	w.topic(t, "orders", 2)
	w.produce(t, "orders", 0, 3, time.Now())
	w.drain(t, "readers", "orders", 3)
	if err := w.cl.ProduceSync(context.Background(), &kgo.Record{Topic: "orders", Partition: 1, Value: make([]byte, 900_000)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	round := kmsg.NewPtrListPartitionReassignmentsRequest() // which has the balancer look at the node
	round.UnknownTags.Set(tagged.Balancer, nil)
	if _, err := round.RequestWith(context.Background(), w.cl); err != nil {
		t.Fatal(err)
	}
	pages = map[string]exposed{"/metrics": w.page(t, "/metrics"), "/metrics/detail": w.page(t, "/metrics/detail")}
	all = exposed{series: make(map[string]float64), types: make(map[string]string)}
	for _, p := range pages {
		maps.Copy(all.series, p.series)
		maps.Copy(all.types, p.types)
	}
	return all, pages
}

// names are the names of series, as a query asks for them, with the labels that they have.
func (e exposed) names() map[string]map[string]bool {
	names := make(map[string]map[string]bool)
	label := regexp.MustCompile(`([a-zA-Z_][a-zA-Z_0-9]*)="`)
	for series := range e.series {
		name, labels, _ := strings.Cut(series, "{")
		if names[name] == nil {
			names[name] = make(map[string]bool)
		}
		for _, l := range label.FindAllStringSubmatch(labels, -1) {
			names[name][l[1]] = true
		}
	}
	return names
}

func TestEachMetricIsDocumentedAndEachDocumentedOneExists(t *testing.T) {
	rows, exceptions := documentedMetrics(t), notAlways()
	all, _ := busy(t)
	names := all.names()
	for family, kind := range all.types {
		d, ok := find(rows, family)
		if !ok {
			t.Errorf("%s (%s) is not in docs/reference/metrics.md", family, kind)
			continue
		}
		if d.kind != kind && d.labels != nil {
			t.Errorf("docs/reference/metrics.md calls %s a %s, and it is a %s", family, d.kind, kind)
		}
	}
	for name, d := range rows {
		if strings.HasSuffix(name, "*") {
			if exceptions[name] == "" && !slices.ContainsFunc(slices.Collect(maps.Keys(names)), func(n string) bool { return strings.HasPrefix(n, strings.TrimSuffix(name, "*")) }) {
				t.Errorf("nothing is exposed of %s", name)
			}
			continue
		}
		one := name
		if d.kind == "histogram" {
			one += "_count"
		}
		labels, ok := names[one]
		switch {
		case !ok && exceptions[name] == "":
			t.Errorf("docs/reference/metrics.md has %s, and a node that has worked does not", name)
		case ok && !slices.Equal(slices.Sorted(maps.Keys(labels)), slices.Sorted(slices.Values(d.labels))):
			t.Errorf("docs/reference/metrics.md gives %s the labels %v, and it has %v", name, d.labels, slices.Sorted(maps.Keys(labels)))
		}
	}
}

func TestNoMetricIsOnBothPages(t *testing.T) {
	_, pages := busy(t)
	for series := range pages["/metrics/detail"].series {
		if _, twice := pages["/metrics"].series[series]; twice {
			t.Errorf("%s is on both pages", series)
		}
	}
}

func TestEachMetricOfTheBoardsAndAlertsExists(t *testing.T) {
	all, _ := busy(t)
	names := all.names()
	names["up"] = nil // Prometheus's own
	for name := range notAlways() {
		names[name] = nil
	}

	// A bare node runs no service. The suite alerts waits for a value of each of these.
	for _, name := range []string{"service_healthy", "mirror_problems", "job_state", "job_group", "job_dropped_records_total",
		"job_row_errors", "job_lag_seconds", "mirror_failover_at_risk"} {
		names["klamm_"+name] = nil
	}

	queries := make(map[string][]string)
	for file, content := range generate.Grafana() {
		queries[file] = expressions(t, content)
	}
	rule := regexp.MustCompile(`(?s)expr: >-\n(.*?)\n +for:`)
	for _, m := range rule.FindAllStringSubmatch(string(generate.Alerts()), -1) {
		queries[generate.AlertsFile] = append(queries[generate.AlertsFile], m[1])
	}
	if len(queries[generate.AlertsFile]) < 20 {
		t.Fatalf("%d alerts were found", len(queries[generate.AlertsFile]))
	}
	for file, list := range queries {
		for _, q := range list {
			found := metricsIn(q)
			if len(found) == 0 {
				t.Errorf("%s: %s asks for nothing", file, q)
			}
			for _, name := range found {
				if _, ok := names[name]; !ok {
					t.Errorf("%s asks for %s, which no node has: %s", file, name, q)
				}
			}
		}
	}
}

// expressions are all queries of a board.
func expressions(t *testing.T, board []byte) (list []string) {
	t.Helper()
	var walk func(v any)
	walk = func(v any) {
		switch v := v.(type) {
		case map[string]any:
			for key, value := range v {
				if q, ok := value.(string); ok && (key == "expr" || key == "definition") {
					list = append(list, q)
				} else {
					walk(value)
				}
			}
		case []any:
			for _, value := range v {
				walk(value)
			}
		}
	}
	var v any
	if err := json.Unmarshal(board, &v); err != nil {
		t.Fatal(err)
	}
	walk(v)
	return list
}

// What stands in a query beside names of metrics: texts, matchers, ranges, lists of labels, calls and operators.
var (
	beside = regexp.MustCompile(`"[^"]*"|\{[^}]*\}|\[[^\]]*\]|\b(by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)|\b[a-z_0-9]+\s*\(|\b(sum|min|max|avg|count|and|or|unless|bool|offset \w+)\b`)
	labels = regexp.MustCompile(`,\s*[a-z_]+\s*\)$`) // the label of label_values
	name   = regexp.MustCompile(`\b[a-zA-Z_:][a-zA-Z0-9_:]*\b`)
)

// metricsIn are the names of metrics in a query.
func metricsIn(q string) []string {
	if rest, ok := strings.CutPrefix(q, "label_values("); ok {
		q = labels.ReplaceAllString(rest, "")
	}
	return name.FindAllString(beside.ReplaceAllString(q, " "), -1)
}

func TestTheNamesInAQueryAreFound(t *testing.T) {
	for q, want := range map[string][]string{
		`sum by (a, b) (rate(x_total{job="y"}[5m])) / on (c) group_left (d) z > 0.5`: {"x_total", "z"},
		`label_values(x, y)`: {"x"},
		`histogram_quantile(0.9, sum by (le) (rate(x_bucket[$__rate_interval]))) unless y == 1`: {"x_bucket", "y"},
	} {
		if got := metricsIn(q); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", q, got, want)
		}
	}
}
