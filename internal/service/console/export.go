package console

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"mime"
	"net/http"

	"github.com/twmb/franz-go/pkg/kgo"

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
// for a spreadsheet. The name of the file says so if partitions could not be read, or a transaction is open.
func exportRecords(q *request) (any, error) {
	s, err := q.newSearch(true)
	if err != nil {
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

	return attachment{s.topic + suffix, func(ctx context.Context, w io.Writer) error {
		var line []byte
		return records.Read(ctx, q.client, s.spans, records.ReadOptions{Filter: s.filter(), Committed: true},
			func(r *kgo.Record) error {
				decoded, _ := s.decoder.decode(r) // what is not decoded keeps its bytes
				if line, err = form.Format(line[:0], &decoded); err == nil {
					_, err = w.Write(line)
				}
				return cmp.Or(err, s.decoder.err())
			})
	}}, nil
}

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
