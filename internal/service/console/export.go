package console

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/records"
)

// attachment is a streamer of a file that the browser saves and never shows.
type attachment struct {
	name  string
	write func(ctx context.Context, w io.Writer) error
}

func (a attachment) serve(ctx context.Context, out *output) {
	out.w.Header().Set("Content-Type", "application/octet-stream")
	out.w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": a.name}))
	_, _ = out.Write(nil) // so that the browser shows the download while a search has found nothing
	w := bufio.NewWriterSize(out, 64<<10)
	err := a.write(ctx, w)
	if err != nil {
		reason, _ := marshal(map[string]problem{"error": problemOf(err)}) // strings can be encoded
		_, _ = w.Write(append(reason, '\n'))                              // for a client that keeps the incomplete file
	}

	if w.Flush() != nil || err != nil {
		panic(http.ErrAbortHandler) // the only way to tell the browser that the file is incomplete
	}
}

// exportRecords sends the committed records of a search as JSON Lines, which klamm topic import reads, or with the parameter csv
// for a spreadsheet. The name of the file says so if partitions could not be read, or a transaction is open. What turns
// up later is in the report for the parameter id. With the parameter raw, the file has the stored bytes. The search decodes
// records all the same, so it finds those that the page shows.
func exportRecords(q *request) (any, error) {
	id := q.query.Get("id")
	s, err := q.newSearch(true)
	if err != nil {
		q.session.exports.add(id, nil, err)
		return nil, err
	}

	layout, suffix := "json", ".jsonl"
	if q.query.Has("csv") {
		layout, suffix = records.Spreadsheet, ".csv"
	}
	if len(s.offline) > 0 || records.HeldBack(s.spans) {
		suffix = ".incomplete" + suffix
	}
	form, err := records.NewForm(records.FormOptions{Layout: layout, Columns: s.columns})
	if err != nil {
		return nil, err
	}

	convert := s.decode
	if q.query.Has("raw") {
		convert = func(r *kgo.Record) records.Decoded { return records.Decoded{Record: *r} }
	}

	return attachment{s.topic + suffix, func(ctx context.Context, w io.Writer) error {
		var notes []string
		o := records.ReadOptions{Committed: true, NoSecrets: true}
		o.Note = func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }

		var line []byte
		err := s.export(ctx, q.client, o, func(r *kgo.Record) (err error) {
			decoded := convert(r)
			if err := s.decoder.err(); err != nil {
				return err
			}

			if line, err = form.Format(line[:0], &decoded); err != nil {
				return err
			}
			_, err = w.Write(line)
			return err
		})
		q.session.exports.add(id, append(notes, s.notes("exported")...), err)
		return err
	}}, nil
}

// export passes the records of the search to write. Once the registry has failed, a filter would miss every record, so it
// passes them all, and write must then fail with the decoder's error.
func (s *search) export(ctx context.Context, cl *client.Client, o records.ReadOptions, write func(*kgo.Record) error) error {
	if matches := s.filter(); matches != nil {
		o.Filter = func(r *kgo.Record) bool { return matches(r) || s.decoder.err() != nil }
	}

	if s.key == nil {
		return records.Read(ctx, cl, s.spans, o, write)
	}

	// As klamm topic get prints them.
	found, err := s.lookUp(ctx, cl, keys.Options{Note: o.Note})
	for _, r := range slices.Backward(found) {
		if err == nil && r.Value != nil {
			err = write(r)
		}
	}
	return err
}

// A session keeps maxReports reports, whose ids have at most maxReportID bytes.
const maxReports, maxReportID = 16, 64

// exportReport says what an export has left out. The page asks for it, because it cannot look into a download.
type exportReport struct {
	Ended bool     `json:"ended"`
	Notes []string `json:"notes"`

	id string
}

// exportReports are the reports of a session's latest exports.
type exportReports struct {
	mu     sync.Mutex // guards latest
	latest []exportReport
}

// add keeps the report of an export that has ended, perhaps with an error.
func (e *exportReports) add(id string, notes []string, err error) {
	if id == "" || len(id) > maxReportID {
		return
	}
	if err != nil {
		notes = slices.Insert(notes, 0, "the export failed: "+failure.From(err).Error())
	}

	e.mu.Lock()
	defer e.mu.Unlock()

	e.latest = slices.Insert(e.latest, 0, exportReport{Ended: true, Notes: notes, id: id})
	e.latest = e.latest[:min(len(e.latest), maxReports)]
}

func (e *exportReports) find(id string) exportReport {
	e.mu.Lock()
	defer e.mu.Unlock()

	if i := slices.IndexFunc(e.latest, func(r exportReport) bool { return r.id == id }); i >= 0 {
		return e.latest[i]
	}
	return exportReport{}
}

func reportExport(q *request) (any, error) { return q.session.exports.find(q.query.Get("id")), nil }

// downloadRecord sends a record's raw value, or its raw key if the parameter key is set.
func downloadRecord(q *request) (any, error) {
	r, err := q.readRecord()
	if err != nil {
		return nil, err
	}
	part, data := "value", r.Value
	if q.query.Has("key") {
		part, data = "key", r.Key
	}
	return attachment{fmt.Sprintf("%s-%d-%d.%s", r.Topic, r.Partition, r.Offset, part), func(_ context.Context, w io.Writer) error {
		_, err := w.Write(data)
		return err
	}}, nil
}
