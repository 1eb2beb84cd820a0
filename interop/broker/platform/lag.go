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
	"net/http/cookiejar"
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

// groupRow is a group in a list.
type groupRow struct {
	Group string
	Lag   *int64
}

func lagsOf(rows []groupRow) (lags, error) {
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
	var rows []groupRow
	if err := s.Parse(ctx, rig.From("watch-it.md", "group lag"), &rows); err != nil {
		return nil, err
	}

	return lagsOf(rows)
}

func (s *site) lagsInConsole(ctx context.Context) (lags, error) {
	trust, err := s.shopAccess().TLS()
	if err != nil {
		return nil, err
	}

	jar, _ := cookiejar.New(nil) // it cannot fail without options
	transport := &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}
	browser := &http.Client{Jar: jar, Transport: transport, Timeout: auditTimeout}
	api := s.urls(console)[0] + "/api/v1"

	login, _ := json.Marshal(map[string]string{"user": "admin", "password": s.AdminPassword()}) // only strings
	if _, err := send(ctx, browser, http.MethodPost, api+"/login", login, nil); err != nil {
		return nil, err
	}

	body, err := send(ctx, browser, http.MethodGet, api+"/groups", nil, nil)
	_, logoutErr := send(ctx, browser, http.MethodPost, api+"/logout", []byte("{}"), nil)
	if err := errors.Join(err, logoutErr); err != nil {
		return nil, err
	}

	var page struct{ Items []groupRow }
	if err := json.Unmarshal(body, &page); err != nil {
		return nil, err
	}

	return lagsOf(page.Items)
}
