//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// variable matches a variable of a dashboard in a query.
var variable = regexp.MustCompile(`\$[a-z]+`)

// panel is a dashboard, a row or a panel of Grafana.
type panel struct {
	Title   string
	Targets []struct{ Expr string }
	Panels  []panel
}

// checkDashboards returns an error for each query of the shipped dashboards that has had no number during the whole run.
func (c *cluster) checkDashboards(ctx context.Context) error {
	if err := c.exceedQuota(ctx); err != nil {
		return err
	}

	dir := c.path("dashboards")
	if err := c.do(ctx, "generate grafana --dir "+dir); err != nil {
		return err
	}

	files, err := os.ReadDir(dir)
	if err != nil || len(files) == 0 {
		return errors.Join(err, errors.New("there are no dashboards"))
	}

	var problems error
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(dir, file.Name()))
		if err != nil {
			return err
		}

		var board panel
		if err := json.Unmarshal(text, &board); err != nil {
			return err
		}
		problems = errors.Join(problems, c.checkPanel(ctx, board))
	}

	return problems
}

// exceedQuota makes a client wait, which no fault does.
func (c *cluster) exceedQuota(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	if err := c.do(ctx, "quota set --client-id greedy --produce 10KB"); err != nil {
		return err
	}
	cl, err := c.connect(ctx, kgo.ClientID("greedy"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	repeat(ctx, func() { cl.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: make([]byte, 50_000)}) })

	// The checks look at every fifth second.
	return c.prometheus.awaitSeries(ctx, "min_over_time(kafka_server_quota_throttle_time[6s] offset 6s) > 0")
}

func (c *cluster) checkPanel(ctx context.Context, p panel) (problems error) {
	for _, target := range p.Targets {
		if err := c.checkQuery(ctx, target.Expr); err != nil {
			problems = errors.Join(problems, fmt.Errorf("%s: %s: %w", p.Title, target.Expr, err))
		}
	}
	for _, inner := range p.Panels {
		problems = errors.Join(problems, c.checkPanel(ctx, inner))
	}

	return problems
}

// checkQuery runs a query as Grafana does when each variable is set to All.
func (c *cluster) checkQuery(ctx context.Context, query string) error {
	query = strings.ReplaceAll(query, "$__rate_interval", "30s")
	query = variable.ReplaceAllString(query, ".+")

	found, err := c.prometheus.query(ctx, "query_range", url.Values{
		"query": {query},
		"start": {strconv.FormatInt(c.began.Unix(), 10)},
		"end":   {strconv.FormatInt(time.Now().Unix(), 10)},
		"step":  {"5s"},
	})
	if err != nil {
		return err
	}

	for _, s := range found {
		if slices.ContainsFunc(s.Values, func(sample [2]any) bool { return sample[1] != "NaN" }) {
			return nil
		}
	}
	return errors.New("no data")
}
