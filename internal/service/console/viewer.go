package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// recordsPerPage limits a page of a search, and each update of a tail.
	recordsPerPage = 100
	// updateInterval is how often a search or a tail reports.
	updateInterval = 250 * time.Millisecond
	// maxUndecided is more than the rows that the page keeps of a tail.
	maxUndecided = 500
	// maxHeldBytes is how much a search collects before it sends the previews.
	maxHeldBytes = 1 << 20
)

// progress says how far a search has got.
type progress struct {
	Searched int64 `json:"searched"`
	Total    int64 `json:"total"` // offsets, so an upper bound
	// These are set at the end.
	Cursor string   `json:"cursor,omitempty"` // "" after the last page
	Notes  []string `json:"notes,omitempty"`
	Paths  []string `json:"paths,omitempty"` // of the fields that the values have
}

func (p *progress) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// viewer sends what a search finds to the page.
type viewer struct {
	*search
	client *client.Client
	send   sender

	paths []string // of the fields that the values have had
	noted []string // the notes of the search that the page has
	// undecided are the latest records that the page shows without knowing whether their transaction commits.
	undecided []records.Position
}

// show returns the previews of some records.
func (v *viewer) show(ctx context.Context, found []*kgo.Record) []preview {
	var outcomes map[records.Position]records.Outcome
	if !v.committed {
		outcomes = records.Outcomes(ctx, v.client, v.topic, records.Transactional(found))
	}

	return client.Map(found, func(r *kgo.Record) preview {
		p := v.decoder.preview(r, rowBytes, v.columns...)
		v.countUndecoded(r, p.fault)
		for _, path := range p.paths {
			if len(v.paths) < maxPaths && len(path) <= rowBytes && !slices.Contains(v.paths, path) {
				v.paths = append(v.paths, path)
			}
		}

		at := records.Position{Partition: r.Partition, Offset: r.Offset}
		p.Outcome = outcomes[at]
		if isUndecided(p.Outcome) {
			v.undecided = append(v.undecided, at)
		}
		return p
	})
}

func isUndecided(o records.Outcome) bool { return o == records.Undecided || o == records.Unknown }

// sendOutcomes tells the page about the transactions that have ended since it got their records.
func (v *viewer) sendOutcomes(ctx context.Context) {
	type decision struct {
		records.Position
		Outcome records.Outcome `json:"outcome"`
	}

	v.undecided = v.undecided[max(len(v.undecided)-maxUndecided, 0):]
	outcomes := records.Outcomes(ctx, v.client, v.topic, v.undecided)

	var decided []decision
	v.undecided = slices.DeleteFunc(v.undecided, func(at records.Position) bool {
		if isUndecided(outcomes[at]) {
			return false
		}
		decided = append(decided, decision{at, outcomes[at]})
		return true
	})
	if len(decided) > 0 {
		_ = v.send("outcomes", decided) // ctx ends if the browser has gone
	}
}

func (v *viewer) sendPage(ctx context.Context, order records.Order) error {
	state, reported := progress{Total: records.Total(v.spans)}, time.Now()
	var found []*kgo.Record
	var held int64 // the bytes of found
	account := budget.FromContext(ctx)
	o := records.BrowseOptions{Order: order}
	o.Committed, o.NoSecrets = v.committed, true
	o.Limit, o.Filter = recordsPerPage, v.filter()
	o.Note = state.note
	o.Progress = func(n, _ int64) {
		state.Searched += n
		if time.Since(reported) >= updateInterval {
			reported = time.Now()
			_ = v.send("progress", state) // ctx ends if the browser has gone
		}
	}
	o.Idle = func() error {
		if len(found) == 0 {
			return nil
		}

		shown := v.show(ctx, found)
		account.Release(held)
		found, held = nil, 0
		return v.send("page", shown)
	}
	rest, err := records.Browse(ctx, v.client, v.spans, o, func(r *kgo.Record) error {
		if err := account.Charge("a page of records", records.Size(r)); err != nil {
			return err
		}

		found = append(found, r)
		held += records.Size(r)
		if held > maxHeldBytes {
			return o.Idle()
		}
		return nil
	})
	if flushErr := o.Idle(); err != nil || flushErr != nil {
		return cmp.Or(err, flushErr)
	}

	v.noted = v.notes("shown")
	state.Notes = append(state.Notes, v.noted...)
	state.Cursor, state.Paths = cursorOf(rest), v.paths
	return v.send("done", state)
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
func (v *viewer) sendTail(ctx context.Context) error {
	follow := client.Map(v.spans, func(span records.Span) records.Span {
		span.Start, span.End = span.Next, records.Open
		return span
	})
	added := func(ctx context.Context) ([]records.Span, error) {
		spans, _, err := records.ResolveOnline(ctx, v.client, []string{v.topic}, v.partitions, records.Range{}, v.committed)
		return spans, err
	}
	o := records.ReadOptions{Committed: v.committed, NoSecrets: true, Filter: v.filter()}
	o.SkipDeleted = true // the tail shows only the newest records anyway
	o.Grow = v.offline.Grow(v.client, records.Last(0).From, v.committed, added)

	t := tail{account: budget.FromContext(ctx)}
	ended := make(chan error, 1)
	go func() { ended <- records.Read(ctx, v.client, follow, o, t.add) }()
	ticker := time.NewTicker(updateInterval)
	defer ticker.Stop()
	for {
		select {
		case err := <-ended:
			return err
		case <-ticker.C:
			v.sendOutcomes(ctx)
			if newest, arrived := t.take(); arrived > 0 {
				shown := v.show(ctx, newest)
				for _, r := range newest {
					t.account.Release(records.Size(r))
				}
				_ = v.send("tail", list{shown, arrived}) // ctx ends if the browser has gone
			}
			v.sendNotes()
		}
	}
}

// sendNotes tells the page if a tail has met more records that it cannot decode or match.
func (v *viewer) sendNotes() {
	if notes := v.notes("shown"); !slices.Equal(notes, v.noted) {
		v.noted = notes
		_ = v.send("notes", notes) // the tail ends if the browser has gone
	}
}
