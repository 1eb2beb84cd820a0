package console

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// recordsPerPage limits a page of a search, and each update of a tail.
	recordsPerPage = 100
	// updateInterval is how often a search or a tail reports.
	updateInterval = 250 * time.Millisecond
)

func recordRoutes() []route {
	return []route{
		{"GET /records", reads, searchRecords},
		{"GET /records/export", reads, exportRecords},
		{"GET /record", reads, describeRecord},
		{"GET /record/bytes", reads, downloadRecord},
		{"POST /records/produce", changes, produceRecord},
		{"POST /record/replay", changes, replayRecord},
	}
}

// searchRecords streams a page of records as events "page" and "progress", and then "done". With the parameter live, "tail" events follow.
func searchRecords(q *request) (any, error) {
	order, ok := map[string]records.Order{"": records.Newest, "oldest": records.Oldest, "offset": records.ByOffset}[q.query.Get("order")]
	if !ok {
		return nil, failure.Invalid("order: %q is not oldest or offset", q.query.Get("order"))
	}
	s, err := q.newSearch()
	if err != nil {
		return nil, err
	}
	return events(func(ctx context.Context, send sender) error {
		if err := s.sendPage(ctx, q.client, order, send); err != nil || !q.query.Has("live") {
			return err
		}
		return s.sendTail(ctx, q.client, send)
	}), nil
}

// progress says how far a search has got.
type progress struct {
	Searched int64 `json:"searched"`
	Total    int64 `json:"total"` // offsets, so an upper bound
	// These are set at the end.
	Cursor string   `json:"cursor,omitempty"` // "" after the last page
	Notes  []string `json:"notes,omitempty"`
}

func (s *search) sendPage(ctx context.Context, cl *client.Client, order records.Order, send sender) error {
	state, reported := progress{Total: records.Total(s.spans)}, time.Now()
	var found []preview
	o := records.BrowseOptions{Order: order}
	o.Limit, o.Filter = recordsPerPage, s.filter()
	o.Note = func(format string, args ...any) { state.Notes = append(state.Notes, fmt.Sprintf(format, args...)) }
	o.Progress = func(n, _ int64) {
		if state.Searched += n; time.Since(reported) >= updateInterval {
			reported = time.Now()
			_ = send("progress", state) // ctx ends if the browser has gone
		}
	}
	o.Idle = func() error {
		if len(found) == 0 {
			return nil
		}
		defer func() { found = nil }()
		return send("page", found)
	}
	rest, err := records.Browse(ctx, cl, s.spans, o, func(r *kgo.Record) error {
		found = append(found, s.decoder.preview(r, rowBytes))
		return nil
	})
	if flushErr := o.Idle(); err != nil || flushErr != nil {
		return cmp.Or(err, flushErr)
	}
	state.Cursor, state.Notes = cursorOf(rest), append(state.Notes, s.notes()...)
	return send("done", state)
}

// tail holds the latest records until the next update. It drops older ones, which nobody could read as fast.
type tail struct {
	mu      sync.Mutex // guards the rest
	latest  [recordsPerPage]*kgo.Record
	arrived int             // since the last update
	account *budget.Account // for latest
}

func (t *tail) add(r *kgo.Record) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	if err := t.account.Charge("the latest records", records.Size(r)); err != nil {
		return err
	}

	slot := &t.latest[t.arrived%len(t.latest)]
	if *slot != nil {
		t.account.Release(records.Size(*slot))
	}
	*slot = r
	t.arrived++
	return nil
}

// take returns the records that are held, the newest first, and how many have arrived.
func (t *tail) take() (newest []*kgo.Record, arrived int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := t.arrived - 1; i >= max(t.arrived-len(t.latest), 0); i-- {
		newest = append(newest, t.latest[i%len(t.latest)])
	}
	clear(t.latest[:])
	arrived, t.arrived = t.arrived, 0
	return newest, arrived
}

// sendTail follows the topic from where the spans end. It ends with an error if the user loses the right to read.
func (s *search) sendTail(ctx context.Context, cl *client.Client, send sender) error {
	follow := client.Map(s.spans, func(span records.Span) records.Span {
		span.Start, span.End = span.Next, records.Open
		return span
	})
	o := records.ReadOptions{Filter: s.filter(), Grow: func(ctx context.Context) ([]records.Span, error) {
		return records.Resolve(ctx, cl, []string{s.topic}, s.partitions, records.Range{}, false)
	}}
	t := tail{account: budget.FromContext(ctx)}
	ended := make(chan error, 1)
	go func() { ended <- records.Read(ctx, cl, follow, o, t.add) }()
	ticker := time.NewTicker(updateInterval)
	defer ticker.Stop()
	for {
		select {
		case err := <-ended:
			return err
		case <-ticker.C:
			if newest, arrived := t.take(); arrived > 0 {
				shown := client.Map(newest, func(r *kgo.Record) preview { return s.decoder.preview(r, rowBytes) })
				for _, r := range newest {
					t.account.Release(records.Size(r))
				}
				_ = send("tail", list{shown, arrived}) // ctx ends if the browser has gone
			}
		}
	}
}

// readRecord returns the record that the parameters topic, partition and offset name.
func (q *request) readRecord() (*kgo.Record, error) {
	partition, err := q.number("partition", 0)
	if err != nil {
		return nil, err
	}
	offset, err := q.number("offset", 0)
	if err != nil {
		return nil, err
	}
	topic := q.query.Get("topic")
	spans, err := records.Resolve(q.ctx, q.client, []string{topic}, []int32{int32(min(partition, math.MaxInt32))}, records.Whole(), false)
	if err != nil {
		return nil, err
	}
	var found *kgo.Record
	if len(spans) == 1 && spans[0].Start <= offset && offset < spans[0].End {
		spans[0].Start, spans[0].End = offset, offset+1
		err = records.Read(q.ctx, q.client, spans, records.ReadOptions{PartitionBytes: 1}, func(r *kgo.Record) error {
			found = r
			size := budget.JSONBytes(r.Key) + budget.JSONBytes(r.Value) + records.Size(r)
			return budget.FromContext(q.ctx).Charge("the record", size)
		})
	}
	if err == nil && found == nil {
		err = &failure.Error{
			Code: failure.CodeNotFound, What: fmt.Sprintf("partition %d has no record at offset %d", partition, offset),
			Why: "it was deleted or compacted, or it has not been written yet",
		}
	}
	return found, err
}

func describeRecord(q *request) (any, error) {
	r, err := q.readRecord()
	if err != nil {
		return nil, err
	}
	return q.newRecordDecoder().detail(r), nil
}
