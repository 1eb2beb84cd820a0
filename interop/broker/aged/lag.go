//go:build linux

package main

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/klamm/klamm/interop/internal/rig"
)

// lags returns the lag of each group, and their sum.
func (m *model) lags() (byGroup map[string]int64, total int64) {
	ends := map[string]int64{}
	for _, t := range m.quiet() {
		ends[t.name] = t.end()
	}

	byGroup = map[string]int64{}
	for i := range m.groups() {
		name, offsets := m.group(i)

		var lag int64
		for topic, offset := range offsets {
			lag += ends[topic] - offset
		}
		byGroup[name] = lag
		total += lag
	}

	return byGroup, total
}

// checkListedLags compares klamm group lag with the model.
func (r *run) checkListedLags(ctx context.Context) error {
	var rows []rig.GroupRow
	if err := r.production.Parse(ctx, rig.From(rig.CommandsPage, "group lag"), &rows); err != nil {
		return err
	}
	if int64(len(rows)) != r.model.groups() {
		return fmt.Errorf("group lag has %d rows for %d groups", len(rows), r.model.groups())
	}

	return r.model.compareLags(rows)
}

// checkShownLags compares a page of the console's list of groups with the model.
func (m *model) checkShownLags(body []byte) error {
	var page struct{ Items []rig.GroupRow }
	if err := json.Unmarshal(body, &page); err != nil {
		return err
	}

	return m.compareLags(page.Items)
}

func (m *model) compareLags(rows []rig.GroupRow) error {
	want, _ := m.lags()
	for _, row := range rows {
		if row.Lag == nil {
			return fmt.Errorf("the lag of %s is unknown", row.Group)
		}
		if *row.Lag != want[row.Group] {
			return fmt.Errorf("%s has a lag of %d instead of %d", row.Group, *row.Lag, want[row.Group])
		}
	}

	return nil
}
