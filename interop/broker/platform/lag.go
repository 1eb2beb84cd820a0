//go:build unix

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/interop/broker/platform/business"
	"github.com/klamm/klamm/interop/internal/rig"
)

// lateGroup has read none of the web orders. It exists only during a check, because health would rightly call it stuck.
const lateGroup = "late-reader"

// lags has the lag of each group that is behind.
type lags map[string]int64

func (l lags) add(group string, records int64) {
	if records != 0 {
		l[group] += records
	}
}

// awaitLag waits until the metrics, the command line and the console all have the model's lag. No order may be on its way, so the
// groups of the business have none, although most of their topics end in a transaction marker.
func (r *run) awaitLag(ctx context.Context) (err error) {
	s := r.site
	cl, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()

	err = r.until(ctx, func() error {
		starts, err := cl.Admin.ListStartOffsets(ctx, business.WebOrders)
		if err := cmp.Or(err, starts.Error()); err != nil {
			return err
		}
		return cl.Admin.CommitAllOffsets(ctx, lateGroup, starts.Offsets())
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.deleteLateGroup(ctx, cl.Admin)) }()

	want := lags{}
	want.add(lateGroup, int64(len(r.model.confirmed(business.WebOrders))))

	return r.until(ctx, func() error {
		return errors.Join(
			expectLags(ctx, "the metrics", s.lagsInMetrics, want),
			expectLags(ctx, "the command line", s.lagsInCommand, want),
			expectLags(ctx, "the console", s.lagsInConsole, want),
		)
	})
}

func (r *run) deleteLateGroup(ctx context.Context, admin *kadm.Client) error {
	return r.until(ctx, func() error {
		_, err := admin.DeleteGroup(ctx, lateGroup)
		return err
	})
}

func expectLags(ctx context.Context, where string, read func(context.Context) (lags, error), want lags) error {
	got, err := read(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", where, err)
	}
	if !maps.Equal(got, want) {
		return fmt.Errorf("the lags in %s are %v, and the model has %v", where, got, want)
	}

	return nil
}

// lagSeries matches the series that count what a group or a queue has left, with its name and the value.
var lagSeries = regexp.MustCompile(`(?m)^(?:kafka_consumergroup_lag_sum|klamm_sharegroup_lag|` +
	`klamm_consumergroup_unknown_partitions|klamm_queue_\w+_jobs)\{(?:consumergroup|queue)="([^"]*)".*\} (\S+)$`)

func (s *site) lagsInMetrics(ctx context.Context) (lags, error) {
	scraper := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: auditTimeout}

	var pages []byte
	for _, id := range s.IDs() {
		page, err := send(ctx, scraper, http.MethodGet, "http://"+s.adminAddress(id)+"/metrics", nil, nil)
		if err != nil {
			return nil, err
		}
		pages = append(pages, page...)
	}

	for _, series := range []string{`klamm_queue_waiting_jobs{queue="`, `klamm_sharegroup_lag{consumergroup="`} {
		if n := bytes.Count(pages, []byte(series+business.Jobs+`"`)); n != 1 {
			return nil, fmt.Errorf("%d nodes have %s%s", n, series, business.Jobs)
		}
	}

	found := lags{}
	for _, match := range lagSeries.FindAllSubmatch(pages, -1) {
		value, err := strconv.ParseFloat(string(match[2]), 64)
		if err != nil {
			return nil, err
		}
		found.add(string(match[1]), int64(value))
	}

	return found, nil
}

func lagsOf(rows []rig.GroupRow) (lags, error) {
	found := lags{}
	for _, row := range rows {
		if row.Lag == nil {
			return nil, fmt.Errorf("the lag of %s is unknown", row.Group)
		}
		found.add(row.Group, *row.Lag)
	}

	return found, nil
}

func (s *site) lagsInCommand(ctx context.Context) (lags, error) {
	var rows []rig.GroupRow
	if err := s.Parse(ctx, rig.From("watch-it.md", "group lag"), &rows); err != nil {
		return nil, err
	}

	return lagsOf(rows)
}

func (s *site) lagsInConsole(ctx context.Context) (lags, error) {
	ctx, cancel := context.WithTimeout(ctx, auditTimeout)
	defer cancel()

	session, err := s.LogIn(ctx, s.urls(console)[0])
	if err != nil {
		return nil, err
	}

	body, err := session.Get(ctx, "/groups")
	if err := errors.Join(err, session.LogOut(ctx)); err != nil {
		return nil, err
	}

	var page struct{ Items []rig.GroupRow }
	if err := json.Unmarshal(body, &page); err != nil {
		return nil, err
	}

	return lagsOf(page.Items)
}
