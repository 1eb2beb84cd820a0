// Package generate is klamm generate, which prints files for monitoring: Grafana boards, a Prometheus configuration that
// scrapes both pages of metrics, and alert rules. docs/reference/metrics.md documents the metrics that they use.
package generate

import (
	_ "embed" // the alert rules
	"fmt"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client/health"
)

// The Prometheus jobs that scrape nodes and services.
const (
	// Job scrapes /metrics. Its up metric says whether the node is running.
	Job = "klamm"
	// DetailJob scrapes /metrics/detail, less often.
	DetailJob = "klamm-detail"
	// ServicesJob scrapes /metrics of the services that run alone. A node's page covers the services beside it.
	ServicesJob = "klamm-services"
)

// DefaultTarget is the default address of a node's admin listener.
const DefaultTarget = "127.0.0.1:9644"

// AlertsFile is the file from which the Prometheus configuration loads the rules that Alerts returns.
const AlertsFile = "klamm-alerts.yml"

//go:embed klamm-alerts.yml
var alertRules string

// Alerts returns alert rules for Prometheus (klamm-alerts.yml). Every rule has a severity, a summary, a description and a
// runbook line that names a command. If klamm cluster health watches the same fault, the annotation check names its check.
func Alerts() []byte {
	checks := map[string]string{}
	for _, d := range health.Definitions() {
		for _, alert := range d.Alerts {
			checks[alert] = d.Name
		}
	}

	var rules []byte
	var alert string
	for line := range strings.Lines(alertRules) {
		rules = append(rules, line...)

		line = strings.TrimSpace(line)
		if name, ok := strings.CutPrefix(line, "- alert: "); ok {
			alert = name
		}
		if line == "annotations:" && checks[alert] != "" {
			rules = fmt.Appendf(rules, "          check: %s\n", checks[alert])
		}
	}

	return rules
}

// Prometheus returns a configuration (prometheus.yml) that scrapes both pages of the admin listeners at targets, which are
// host:port, and loads AlertsFile. Without targets, it uses DefaultTarget. services are the listeners of services that run alone.
func Prometheus(targets, services []string) []byte {
	if len(targets) == 0 {
		targets = []string{DefaultTarget}
	}
	var b strings.Builder
	b.WriteString(`# Prometheus scrapes two pages of each Klamm node: /metrics, and, less often, /metrics/detail.
# The second page has metrics by client, and those by partition if a node has more than 2,000 partitions.
# Targets are admin listeners (admin.listener), not the listeners for Kafka clients.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - ` + AlertsFile + `

scrape_configs:
`)
	for _, job := range []struct {
		name, path, interval, timeout string
		targets                       []string
	}{
		{Job, "/metrics", "15s", "10s", targets},
		{ServicesJob, "/metrics", "15s", "10s", services},
		{DetailJob, "/metrics/detail", "60s", "30s", targets},
	} {
		if len(job.targets) == 0 {
			continue
		}

		fmt.Fprintf(&b, "  - job_name: %s\n    metrics_path: %s\n", job.name, job.path)
		fmt.Fprintf(&b, "    scrape_interval: %s\n    scrape_timeout: %s\n", job.interval, job.timeout)
		b.WriteString("    static_configs:\n      - targets:\n")
		for _, t := range job.targets {
			fmt.Fprintf(&b, "          - %s\n", strconv.Quote(t))
		}
	}

	return []byte(b.String())
}
