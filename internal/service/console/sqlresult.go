package console

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/sqlclient"
)

// The limits on the rows of a result. A query that ends by itself is stopped there. Of a live one, each batch has the newest.
const (
	maxResultRows  = 10_000
	maxResultBytes = 16 << 20
	maxLiveRows    = 1000
	maxLiveBytes   = 1 << 20
	batchInterval  = 200 * time.Millisecond
)

var errResultFull = errors.New("the result is too large")

// sqlResult is the sqlclient.Receiver that sends the outcome of one statement to the page, as the events message, warning, columns
// and rows. The event complete follows if the statement has ended by itself, with all its rows.
type sqlResult struct {
	send sender
	live bool
	// hasBegun says that the statement has a result, and not only messages.
	hasBegun bool

	mu    sync.Mutex // guards what follows
	batch resultBatch
	// rows and size count what a live result has in its batch, and what another has had in all.
	rows, size int
	memory     budget.Reservation
	batchBytes int // the memory of batch
}

type resultBatch struct {
	Rows []resultRow `json:"rows"`
	// Skipped counts the older rows that did not fit.
	Skipped int `json:"skipped"`
}

type resultRow struct {
	// Cells have their JSON as text, so that the page's parser leaves the numbers alone.
	Cells   []string `json:"cells"`
	Deleted bool     `json:"deleted,omitempty"`
	size    int
}

// memory returns what a row takes in a batch and in its event, with the escapes of its JSON.
func (r resultRow) memory() int {
	const copies, cellBytes = 8, 48

	return copies*r.size + cellBytes*len(r.Cells)
}

func newSQLResult(send sender, account *budget.Account) *sqlResult {
	return &sqlResult{send: send, memory: budget.NewReservation(account)}
}

// collect calls execute, and sends the rows that it has delivered at intervals.
func (r *sqlResult) collect(execute func() error) error {
	done := make(chan struct{})
	var ticking sync.WaitGroup
	ticking.Go(func() {
		ticker := time.NewTicker(batchInterval)
		defer ticker.Stop()
		for {
			select {
			case <-done:
				return
			case <-ticker.C:
				r.sendBatch()
			}
		}
	})
	err := execute()
	close(done)
	ticking.Wait()
	r.sendBatch()
	if errors.Is(err, errResultFull) {
		r.Warn(fmt.Sprintf("The console has stopped the query after %s. Run the command for all of them.", humanize.Count(r.rows, "row")))
		return nil
	}
	if err == nil && r.hasBegun {
		r.emit("complete", nil)
	}
	return err
}

func (r *sqlResult) sendBatch() {
	r.mu.Lock()
	batch := r.batch
	r.batchBytes = 0
	if r.batch = (resultBatch{}); r.live {
		r.rows, r.size = 0, 0
	}
	r.mu.Unlock()
	if len(batch.Rows) > 0 {
		r.emit("rows", batch)
	}
}

// emit ignores errors, because the statement's context ends when the browser has gone.
func (r *sqlResult) emit(event string, v any) { _ = r.send(event, v) }

func (r *sqlResult) Say(message string)  { r.emit("message", message) }
func (r *sqlResult) Warn(message string) { r.emit("warning", message) }
func (r *sqlResult) Flush() error        { return nil }

func (r *sqlResult) Begin(columns []sqlclient.Column, live bool) bool {
	if columns == nil { // PRINT
		columns = []sqlclient.Column{{Name: "record", Type: "STRING"}}
	}
	r.mu.Lock()
	r.live = live
	r.hasBegun = true
	r.mu.Unlock()
	r.emit("columns", map[string]any{"columns": columns, "live": live})
	return true
}

func (r *sqlResult) Line(text string) error {
	cell, _ := json.Marshal(text) // a string can be encoded
	return r.Row(sqlclient.Row{Cells: []json.RawMessage{cell}})
}

func (r *sqlResult) Row(got sqlclient.Row) error {
	row := resultRow{Cells: make([]string, len(got.Cells)), Deleted: got.Deleted}
	for i, cell := range got.Cells {
		row.Cells[i] = string(cell)
		row.size += len(cell)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.live && (r.rows == maxResultRows || r.size+row.size > maxResultBytes) {
		return errResultFull
	}

	// The last batch may still be on its way, so the reservation does not shrink.
	r.batchBytes += row.memory()
	if err := r.memory.Grow("the result", r.batchBytes); err != nil {
		return err
	}

	r.batch.Rows, r.rows, r.size = append(r.batch.Rows, row), r.rows+1, r.size+row.size
	for r.live && r.rows > 1 && (r.rows > maxLiveRows || r.size > maxLiveBytes) {
		r.rows, r.size = r.rows-1, r.size-r.batch.Rows[0].size
		r.batchBytes -= r.batch.Rows[0].memory()
		r.batch.Rows[0] = resultRow{}
		r.batch.Rows = r.batch.Rows[1:]
		r.batch.Skipped++
	}
	return nil
}
