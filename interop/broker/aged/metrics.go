//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
)

// scrape gets the pages of all admin listeners. Together, the metrics must describe the model.
func (r *run) scrape(ctx context.Context) error {
	c := r.production
	admin := url.UserPassword("admin", c.AdminPassword())

	var metrics, clients []byte
	for _, id := range c.IDs() {
		for _, path := range []string{"/metrics", "/metrics/detail"} {
			page, err := c.adminPageAs(ctx, admin, id, path)
			if err != nil {
				return err
			}
			metrics = append(metrics, page...)
		}

		page, err := c.adminPageAs(ctx, admin, id, "/clients")
		if err != nil {
			return err
		}
		clients = append(clients, page...)
	}

	_, lag := r.model.lags()
	return errors.Join(
		expectMetric(metrics, "kafka_consumergroup_lag_sum", lag),
		expectMetric(metrics, "kafka_coordinator_group_groupmetadatamanager_numgroups", r.model.groups()),
		expectMetric(metrics, "kafka_coordinator_group_groupmetadatamanager_numoffsets", r.model.offsets()),
		expectMetric(linesWith(metrics, `topic="busy-`, `topic="quiet-`), "kafka_log_log_numlogsegments",
			c.countSegments(r.model)),
		expectNames(string(clients), clientPattern, r.model.connections()),
	)
}

// linesWith returns the lines of a page or a log that contain one of some texts.
func linesWith(page []byte, texts ...string) (lines []byte) {
	for line := range bytes.Lines(page) {
		for _, text := range texts {
			if bytes.Contains(line, []byte(text)) {
				lines = append(lines, line...)
			}
		}
	}

	return lines
}

func expectMetric(page []byte, name string, want int64) error {
	sum, err := sumMetric(page, name)
	if err == nil && sum != want {
		return fmt.Errorf("%s adds up to %d instead of %d", name, sum, want)
	}

	return err
}

// sumMetric adds up the series of a metric on a page in Prometheus' text format.
func sumMetric(page []byte, name string) (int64, error) {
	var sum float64
	found := false

	for line := range bytes.Lines(page) {
		rest, ok := bytes.CutPrefix(bytes.TrimSpace(line), []byte(name))
		if !ok || len(rest) == 0 || rest[0] != '{' && rest[0] != ' ' {
			continue
		}

		value, err := strconv.ParseFloat(string(rest[bytes.LastIndexByte(rest, ' ')+1:]), 64)
		if err != nil {
			return 0, fmt.Errorf("the metric %s: %w", name, err)
		}
		sum += value
		found = true
	}

	if !found {
		return 0, fmt.Errorf("the metric %s is missing", name)
	}

	return int64(sum), nil
}
