package contest

import (
	"context"
	"fmt"
	"log"
	"strings"
	"time"
)

// Query describes a query of Nexmark.
type Query struct {
	Title   string
	Sellers bool // it reads the persons and auctions among the events, and otherwise the bids
	Table   bool // its results are updates, so only the last one of each key counts
}

// Queries has the queries that workers know, by name.
var Queries = map[string]Query{
	"q1":  {Title: "convert each bid"},
	"q2":  {Title: "filter bids"},
	"q3":  {Title: "join a stream with a table", Sellers: true},
	"q5":  {Title: "count in hopping windows", Table: true},
	"q7":  {Title: "maximum in tumbling windows", Table: true},
	"q8":  {Title: "join two streams", Sellers: true},
	"q11": {Title: "count in sessions", Table: true},
}

// Row is something to measure.
type Row struct {
	Name string
	// Table is Query.Table for a row that is no query of Nexmark.
	Table bool
	// Pass runs it once, as the application id.
	Pass func(w *Worker, id string) (Cost, error)
	// Took returns the time that counts.
	Took func(Cost) time.Duration
	// Overhead is the same row with almost no input, whose CPU time is subtracted. It may be nil.
	Overhead *Row
}

// pass runs a row once as the application id, and deletes its topics. It first sums up its output, unless results is nil.
func (w *Worker) pass(ctx context.Context, row Row, id string, results *Digest) (Cost, error) {
	c, err := row.Pass(w, id)
	if err != nil {
		return c, err
	}
	log.Printf("%s: %.2f CPU-s and %.2f for compiling, %.2f s, %d MiB",
		id, c.CPU.Seconds(), c.Compiling.Seconds(), c.Wall.Seconds(), c.Memory>>20)

	if results != nil {
		if *results, err = w.contest.digestOf(ctx, id, row.Table || Queries[row.Name].Table); err != nil {
			return c, err
		}
	}

	return c, w.contest.deleteTopicsOf(ctx, id)
}

// deleteTopicsOf frees the disk from what an application has written.
func (c *Contest) deleteTopicsOf(ctx context.Context, id string) error {
	all, err := c.Admin.ListTopics(ctx)
	if err != nil {
		return err
	}
	own := []string{id}
	for name := range all {
		if strings.HasPrefix(name, id+"-") {
			own = append(own, name)
		}
	}
	_, err = c.Admin.DeleteTopics(ctx, own...)
	return err
}

// Rate writes the records per second, in whole thousands.
func Rate(records int, took time.Duration) string {
	return Grouped(int(float64(records)/took.Seconds()/1000) * 1000)
}

// Grouped writes a number with commas.
func Grouped(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", Grouped(n/1000), n%1000)
}
