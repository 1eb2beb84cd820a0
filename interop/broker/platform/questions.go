//go:build unix

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/interop/broker/platform/business"
	"github.com/klamm/klamm/interop/internal/rig"
)

// question compares one answer of the platform with the model's. An error that wraps errWrong ends the wait for the right one.
type question struct {
	name string
	ask  func(*audit, context.Context) error
}

// questions are asked in this order. The first two find out which of the uncertain orders have arrived.
var questions = []question{
	{"web-orders", func(a *audit, ctx context.Context) error { return a.askSource(ctx, business.WebOrders) }},
	{"database-orders", func(a *audit, ctx context.Context) error { return a.askSource(ctx, business.DatabaseOrders) }},
	{"schemas", (*audit).askSchemas},
	{"merged-orders", (*audit).askMergedOrders},
	{"balances", (*audit).askBalances},
	{"sql-totals", (*audit).askSQL},
	{"sql-view", (*audit).askView},
	{"database-totals", (*audit).askDatabase},
	{"delivered-jobs", (*audit).askDeliveredJobs},
	{"waiting-jobs", (*audit).askWaitingJobs},
	{"receipts", (*audit).askReceipts},
}

func (a *audit) askSource(ctx context.Context, topic string) error {
	found, err := a.readOrders(ctx, topic)
	if err == nil {
		err = a.model.admit(topic, found)
	}

	a.orders = append(a.orders, a.model.confirmed(topic)...)
	return err
}

func (a *audit) askSchemas(ctx context.Context) error {
	body, err := request(ctx, a.site.shopAccess(), http.MethodGet, a.site.urls(registry)[0]+"/schemas", nil)
	if err != nil {
		return err
	}

	var listed []struct {
		ID     int
		Schema string
	}
	if err := json.Unmarshal(body, &listed); err != nil {
		return err
	}

	schemas := map[int]string{}
	for _, s := range listed {
		schemas[s.ID] = s.Schema
	}

	return a.model.admitSchemas(schemas)
}

func (a *audit) askMergedOrders(ctx context.Context) error {
	found, err := a.readOrders(ctx, business.Orders)
	if err != nil {
		return err
	}

	purchases := a.model.all()
	copies := map[int64]int{}
	for _, o := range found {
		copies[o.ID]++
		if o.ID < 0 || o.ID >= int64(len(purchases)) || purchases[o.ID].Order != o {
			return fmt.Errorf("%w: %s has %+v, which nobody has sent", errWrong, business.Orders, o)
		}
	}

	return cmp.Or(atMostOnce(business.Orders, copies), sameIDs(business.Orders, copies, a.orders))
}

func (a *audit) askBalances(ctx context.Context) error {
	balances := map[string]business.Balance{}
	err := scanAvro(ctx, a, business.Balances, func(customer string, b business.Balance) { balances[customer] = b })
	return cmp.Or(err, a.sameBalances(balances))
}

func (a *audit) askSQL(ctx context.Context) error {
	var rows []struct {
		Customer string
		business.Balance
	}
	err := a.site.Parse(ctx, a.site.withServices(rig.From("sql.md", "sql", "SELECT * FROM totals")), &rows)

	totals := map[string]business.Balance{}
	for _, row := range rows {
		totals[row.Customer] = row.Balance
	}

	return cmp.Or(err, a.sameBalances(totals))
}

func (a *audit) askView(ctx context.Context) error {
	type standing struct {
		Customer string
		business.Balance
		Latest int64
	}

	var rows []standing
	if err := a.site.Parse(ctx, a.site.withServices(rig.From("sql.md", "sql", "SELECT * FROM standings")), &rows); err != nil {
		return err
	}

	got, want := map[string]standing{}, map[string]standing{}
	for _, row := range rows {
		got[row.Customer] = row
	}
	for _, o := range a.orders {
		old := want[o.Customer]
		want[o.Customer] = standing{Customer: o.Customer, Balance: old.Add(o), Latest: max(old.Latest, o.ID)}
	}

	if len(rows) != len(want) || !maps.Equal(got, want) {
		return fmt.Errorf("the view has %v, and the model has %v", rows, want)
	}
	return nil
}

func (a *audit) askDatabase(ctx context.Context) error {
	if a.database == nil {
		return nil
	}

	totals, err := a.database.totals(ctx)
	return cmp.Or(err, a.sameBalances(totals))
}

// askDeliveredJobs wants each job once, and none before its time.
func (a *audit) askDeliveredJobs(ctx context.Context) error {
	purchases := a.model.all()
	copies, err := a.countIDs(ctx, business.Jobs, func(id int64, delivered time.Time) error {
		due := purchases[id].sent.Add(time.Duration(purchases[id].DelayMillis) * time.Millisecond)
		if delivered.Before(due.Truncate(time.Millisecond)) {
			return fmt.Errorf("%w: job %d has arrived %s early", errWrong, id, due.Sub(delivered))
		}
		return nil
	})

	return cmp.Or(err, atMostOnce(business.Jobs, copies), sameIDs(business.Jobs, copies, a.dueOrders()))
}

func (a *audit) askWaitingJobs(ctx context.Context) error {
	var pending struct{ Records int }
	if err := a.site.Parse(ctx, rig.From("job-queue.md", "topic pending", business.LaterJobs), &pending); err != nil {
		return err
	}

	if want := len(a.orders) - len(a.dueOrders()); pending.Records != want {
		return fmt.Errorf("%s has %d pending, and the model has %d", business.LaterJobs, pending.Records, want)
	}

	return nil
}

// askReceipts wants each job done at least once.
func (a *audit) askReceipts(ctx context.Context) error {
	copies, err := a.countIDs(ctx, business.Receipts, func(int64, time.Time) error { return nil })
	for _, p := range a.model.all() {
		if p.cutOff && p.confirmed.IsZero() {
			delete(copies, p.ID)
		}
	}

	return cmp.Or(err, sameIDs(business.Receipts, copies, a.dueOrders()))
}

// dueOrders returns the orders whose jobs arrive during the run.
func (a *audit) dueOrders() (due []business.Order) {
	for _, o := range a.orders {
		if o.DelayMillis < distantDelay.Milliseconds() {
			due = append(due, o)
		}
	}

	return due
}

// countIDs returns how often a topic has the id of each order. It passes each id to check, with its record's time.
func (a *audit) countIDs(ctx context.Context, topic string, check func(int64, time.Time) error) (map[int64]int, error) {
	orders := int64(len(a.model.all()))
	copies := map[int64]int{}
	err := a.scan(ctx, topic, func(r *kgo.Record) error {
		id, err := strconv.ParseInt(string(r.Value), 10, 64)
		if err != nil || id < 0 || id >= orders {
			return fmt.Errorf("%w: %s has %q, which is no order", errWrong, topic, r.Value)
		}

		copies[id]++
		return check(id, r.Timestamp)
	})

	return copies, err
}

func (a *audit) sameBalances(got map[string]business.Balance) error {
	want := map[string]business.Balance{}
	for _, o := range a.orders {
		want[o.Customer] = want[o.Customer].Add(o)
	}

	if !maps.Equal(got, want) {
		return fmt.Errorf("the orders and cents are %v, and the model has %v", got, want)
	}

	return nil
}

func atMostOnce(topic string, copies map[int64]int) error {
	for id, n := range copies {
		if n > 1 {
			return fmt.Errorf("%w: %s has %d %d times", errWrong, topic, id, n)
		}
	}

	return nil
}

// sameIDs returns an error unless a topic has the ids of exactly some orders. One too many is not wrong yet, because an uncertain
// order may have arrived since the sources were read.
func sameIDs(topic string, copies map[int64]int, orders []business.Order) error {
	var missing []int64
	for _, o := range orders {
		if copies[o.ID] == 0 {
			missing = append(missing, o.ID)
		}
	}
	if len(missing) == 0 && len(copies) > len(orders) {
		return fmt.Errorf("%s has %d that the sources lack", topic, len(copies)-len(orders))
	}

	return lacks(topic, missing)
}
