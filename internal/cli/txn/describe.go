package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// page describes a transactional id.
type page struct {
	TransactionalID string   `json:"transactional_id"`
	State           string   `json:"state"`
	ProducerID      int64    `json:"producer_id"`
	ProducerEpoch   int16    `json:"producer_epoch"`
	Coordinator     int32    `json:"coordinator"`
	Timeout         int32    `json:"timeout_ms"`
	Started         *string  `json:"started"`      // null unless a transaction is open
	OpenSeconds     *float64 `json:"open_seconds"` // null unless a transaction is open
	Partitions      []part   `json:"partitions"`   // those that have no marker yet
}

// part is a partition of a transaction.
type part struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Start     int64   `json:"first_offset"` // of the transaction; -1 if it has no records there
	LastTime  *string `json:"last_time"`    // of the producer's last record
}

// describe returns klamm txn describe.
func describe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "describe ID...", Short: "Show the state of transactional ids, and the partitions of their open transactions", Args: app.AtLeastOne("ID"),
		Example: "  klamm txn describe payments-1\n  klamm txn describe payments-1 --watch\n  klamm txn describe payments-1 -o json",
	}
	form := app.OutputFlag(c)
	c.ValidArgsFunction = a.CompleteTransactions()
	c.RunE = func(c *cobra.Command, ids []string) error {
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			pages, fails := survey(ctx, a, cl, ids)
			return cmp.Or(app.PrintPages(a, form, len(ids), app.List[page]{
				Items: pages,
				Columns: []app.Column[page]{
					{Name: "transactional_id"}, {Name: "state"}, {Name: "producer_id"}, {Name: "producer_epoch"}, {Name: "coordinator"}, {Name: "timeout_ms"}, {Name: "open_seconds"},
					{Name: "partitions", Text: func(p page) string { return fmt.Sprint(len(p.Partitions)) }},
				},
			}, printPage), app.Partly(a, len(pages), fails))
		})
	}
	a.Watchable(c)
	return c
}

// survey describes transactional ids. Each one that does not exist or cannot be described has a failure.
func survey(ctx context.Context, a *app.App, cl *client.Client, ids []string) (pages []page, fails []*failure.Error) {
	described := Describe(ctx, cl, ids)
	all := kadm.TopicsSet{}
	for _, d := range described {
		all.Merge(d.Topics)
	}
	known, _ := Producers(ctx, cl, all, Leaders) // only for the offsets
	for _, id := range ids {
		d := described[id]
		switch {
		case errors.Is(d.Err, kerr.TransactionalIDNotFound):
			fails = append(fails, missing(ctx, cl, id))
			continue
		case d.Err != nil:
			fails = append(fails, failure.Wrap(d.Err, "could not describe transactional id %s", id))
			continue
		}
		p := page{id, d.State, d.ProducerID, d.ProducerEpoch, d.Coordinator, d.TimeoutMillis, nil, nil, []part{}}
		if IsOpen(d.State) {
			p.Started, p.OpenSeconds = timeText(d.StartTimestamp), since(d.StartTimestamp, a.Time())
		}
		for _, at := range partitionsOf(d.Topics) {
			in := part{at.Topic, at.Partition, -1, nil}
			for _, k := range known {
				if k.Topic == at.Topic && k.Partition == at.Partition && k.ProducerID == d.ProducerID {
					in.Start, in.LastTime = k.Start, k.LastTime
				}
			}
			p.Partitions = append(p.Partitions, in)
		}
		pages = append(pages, p)
	}
	return pages, fails
}

// missing returns the failure for a transactional id that does not exist.
func missing(ctx context.Context, cl *client.Client, id string) *failure.Error {
	listed, _, _ := List(ctx, cl, Filter{}) // only for the advice
	var known []string
	for _, l := range listed {
		known = append(known, l.TransactionalID)
	}
	return failure.Missing("transactional id", id, "klamm txn list", known)
}

// printPage prints a page for people.
func printPage(w io.Writer, p page) {
	fmt.Fprintf(w, "%s   %s", p.TransactionalID, p.State)
	if p.OpenSeconds != nil {
		fmt.Fprintf(w, ", open for %s", secondsText(p.OpenSeconds))
	}
	fmt.Fprintf(w, ", timeout %s, producer %d with epoch %d, coordinator %d\n", humanize.Duration(time.Duration(p.Timeout)*time.Millisecond), p.ProducerID, p.ProducerEpoch, p.Coordinator)
	if len(p.Partitions) == 0 {
		return
	}
	fmt.Fprintln(w)
	_ = app.PrintTable(w, false, p.Partitions, []app.Column[part]{{Name: "topic"}, {Name: "partition"}, {Name: "first_offset"}, {Name: "last_record", JSON: "last_time"}})
	fmt.Fprintf(w, "\nMore: klamm txn abort %s\n", humanize.Quote(p.TransactionalID))
}
