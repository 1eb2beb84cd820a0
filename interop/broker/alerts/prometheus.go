//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// The values of the label waits, which tells the two copies of each rule apart.
const (
	shippedWaits = "shipped"
	shortWaits   = "short"
)

// The intervals and timeouts of scrapes. A short window must hold two of them.
const (
	quickScrapes   = "2s"
	patientScrapes = "7s"
)

// window matches the range of a range vector.
var window = regexp.MustCompile(`\[\d+[mh]\]`)

// prometheus is a server that runs with the files of klamm generate.
type prometheus struct {
	launcher.Process
	dir, address string

	config string   // as it was generated, with short intervals
	alerts []string // the names of the shipped rules
}

// ruleFile is what Prometheus reads of a file with alerts.
type ruleFile struct {
	Groups []ruleGroup `yaml:"groups"`
}

type ruleGroup struct {
	Name  string `yaml:"name"`
	Rules []rule `yaml:"rules"`
}

type rule struct {
	Alert       string            `yaml:"alert"`
	Expr        string            `yaml:"expr"`
	For         string            `yaml:"for"`
	Labels      map[string]string `yaml:"labels"`
	Annotations map[string]string `yaml:"annotations"`
}

// start starts the server with a generated configuration and generated rules.
func (p *prometheus) start(config, rules string) error {
	p.config = withTimes(config, quickScrapes)
	if err := errors.Join(p.writeRules(rules), p.write("prometheus.yml", p.config)); err != nil {
		return err
	}

	p.Log = filepath.Join(p.dir, "prometheus.log")
	p.Args = []string{
		"prometheus",
		"--config.file=" + filepath.Join(p.dir, "prometheus.yml"),
		"--storage.tsdb.path=" + filepath.Join(p.dir, "series"),
		"--web.listen-address=" + p.address,
		"--query.lookback-delta=15s", // the series of a job that is removed end only after this
	}
	return p.Start()
}

// withTimes replaces all intervals and timeouts of a configuration.
func withTimes(config, duration string) string {
	return regexp.MustCompile(`(_interval|_timeout): \d+s`).ReplaceAllString(config, "$1: "+duration)
}

// writeRules writes each rule as it is shipped, and again with short waits. The conditions and thresholds stay.
func (p *prometheus) writeRules(shipped string) error {
	var file ruleFile
	if err := yaml.Unmarshal([]byte(shipped), &file); err != nil {
		return err
	}

	short := ruleGroup{Name: shortWaits}
	for _, group := range file.Groups {
		for _, r := range group.Rules {
			p.alerts = append(p.alerts, r.Alert)
			short.Rules = append(short.Rules, r.shortened())
			r.Labels["waits"] = shippedWaits
		}
	}
	file.Groups = append(file.Groups, short)

	text, err := yaml.Marshal(file)
	return errors.Join(err, p.write("klamm-alerts.yml", string(text)))
}

func (r rule) shortened() rule {
	r.For = "2s"
	r.Labels = maps.Clone(r.Labels)
	r.Labels["waits"] = shortWaits

	// Three restarts have to fit into the longest window.
	r.Expr = strings.ReplaceAll(r.Expr, "[30m]", "[60s]")
	r.Expr = window.ReplaceAllString(r.Expr, "[15s]")
	r.Expr = strings.ReplaceAll(r.Expr, "offset 15m", "offset 15s")
	return r
}

// reconfigure makes the server read another configuration.
func (p *prometheus) reconfigure(config string) error {
	if err := p.write("prometheus.yml", config); err != nil {
		return err
	}
	return p.Signal(syscall.SIGHUP)
}

func (p *prometheus) write(name, text string) error {
	return os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600)
}

// firing returns the sorted names of the alerts that fire with one kind of waits.
func (p *prometheus) firing(ctx context.Context, waits string) ([]string, error) {
	return p.alertNames(ctx, fmt.Sprintf(`ALERTS{alertstate="firing", waits=%q}`, waits))
}

func (p *prometheus) alertNames(ctx context.Context, query string) (names []string, err error) {
	found, err := p.query(ctx, "query", url.Values{"query": {query}})
	for _, s := range found {
		names = append(names, s.Metric["alertname"])
	}

	slices.Sort(names)
	return slices.Compact(names), err
}

// checkScraped returns an error unless the last few scrapes of each node have succeeded. That is longer than a short wait, so
// an alert whose condition still holds fires again by then.
func (p *prometheus) checkScraped(ctx context.Context) error {
	const query = `sum_over_time(up{job="klamm"}[9s]) >= 4 and min_over_time(up{job="klamm"}[9s]) == 1`

	up, err := p.query(ctx, "query", url.Values{"query": {query}})
	if err == nil && len(up) < nodes {
		err = fmt.Errorf("only %d nodes are scraped steadily", len(up))
	}
	return err
}

// awaitSeries waits until a query has a result.
func (p *prometheus) awaitSeries(ctx context.Context, query string) error {
	return await(ctx, func() error {
		found, err := p.query(ctx, "query", url.Values{"query": {query}})
		if err == nil && len(found) == 0 {
			err = fmt.Errorf("%s has no result", query)
		}
		return err
	})
}

// checkScrapedSince returns an error unless a scrape of a node has succeeded after some time.
func (p *prometheus) checkScrapedSince(ctx context.Context, instance string, since time.Time) error {
	query := fmt.Sprintf(`timestamp(process_start_time_seconds{job="klamm", instance=%q}) > %d`, instance, since.Unix()+1)

	found, err := p.query(ctx, "query", url.Values{"query": {query}})
	if err == nil && len(found) == 0 {
		err = fmt.Errorf("%s has not been scraped", instance)
	}
	return err
}

// series is an element of a query's result. Values is set for a range query.
type series struct {
	Metric map[string]string `json:"metric"`
	Values [][2]any          `json:"values"`
}

// query calls query or query_range of the HTTP API.
func (p *prometheus) query(ctx context.Context, endpoint string, parameters url.Values) ([]series, error) {
	address := "http://" + p.address + "/api/v1/" + endpoint + "?" + parameters.Encode()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, errors.Join(err, p.Exited())
	}
	defer response.Body.Close()

	var answer struct {
		Error string
		Data  struct{ Result []series }
	}
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil {
		return nil, fmt.Errorf("%s: %w", response.Status, err)
	}
	if answer.Error != "" {
		return nil, errors.New(answer.Error)
	}

	return answer.Data.Result, nil
}
