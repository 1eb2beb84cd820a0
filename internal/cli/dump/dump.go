// Package dump is klamm log, which shows the content of segment files.
package dump

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/protocol/confidential"
	"github.com/klamm/klamm/internal/protocol/record"
)

// maxBatch is the maximum size of a batch, which is more than any broker accepts.
const maxBatch = 256 << 20

// Noun returns klamm log.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("log", "", "Inspect log files", "  klamm log dump klamm-data/orders-0/00000000000000000000.log", logDump(a))
}

// batchRow is a batch in the output.
type batchRow struct {
	File          string      `json:"file"`
	Position      int64       `json:"position"`
	Size          int         `json:"size"`
	BaseOffset    int64       `json:"base_offset"`
	LastOffset    int64       `json:"last_offset"`
	Count         int32       `json:"count"`
	LeaderEpoch   int32       `json:"leader_epoch"`
	Magic         int8        `json:"magic"`
	Compression   string      `json:"compression"`
	TimestampType string      `json:"timestamp_type"`
	MaxTimestamp  string      `json:"max_timestamp"`
	ProducerID    int64       `json:"producer_id"`
	ProducerEpoch int16       `json:"producer_epoch"`
	BaseSequence  int32       `json:"base_sequence"`
	Transactional bool        `json:"transactional"`
	Control       bool        `json:"control"`
	CRC           string      `json:"crc"`
	Valid         bool        `json:"valid"`
	Error         string      `json:"error,omitempty"`
	Records       []recordRow `json:"records,omitempty"`
}

// recordRow is a record in a batchRow.
type recordRow struct {
	Offset    int64                `json:"offset"`
	Timestamp string               `json:"timestamp"`
	Key       *string              `json:"key"`
	KeyB64    string               `json:"key_base64,omitempty"`
	Value     *string              `json:"value"`
	ValueB64  string               `json:"value_base64,omitempty"`
	Headers   []records.JSONHeader `json:"headers,omitempty"`

	isSecret bool
}

// logDump returns klamm log dump.
func logDump(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "dump FILE...", Short: "Show the batches and records of log segments", Args: app.AtLeast("FILE"),
		Example: "  klamm log dump klamm-data/orders-0/00000000000000000000.log\n  klamm log dump --batches FILE\n  klamm log dump -o jsonl FILE",
	}
	form := app.OutputFlag(c)
	only := c.Flags().Bool("batches", false, "show only batches, without their records")
	showSecrets := c.Flags().Bool("show-secrets", false, "also show Connect's configuration, with its passwords")
	limit := c.Flags().Int64P("num", "n", 0, "stop after this many batches of each file")
	c.RunE = func(_ *cobra.Command, files []string) error {
		w := bufio.NewWriterSize(a.Out, 64<<10)
		buffered := *a
		buffered.Out = w
		var all []batchRow
		emit := func(b batchRow) error { all = append(all, b); return nil }
		switch {
		case form.Human():
			emit = func(b batchRow) error { return b.print(w) }
		case form.Streams():
			emit = func(b batchRow) error { return app.PrintList(&buffered, form, batches([]batchRow{b})) }
		}
		if !*showSecrets {
			emit = withoutSecrets(emit)
		}
		var fails []*failure.Error
		codecs := record.NewCodecs(1)
		done := 0
		for _, name := range files {
			if form.Human() && len(files) > 1 {
				fmt.Fprintf(w, "%s\n", name)
			}
			if err := dumpFile(codecs, name, *limit, !*only, emit); err != nil {
				f := failure.Input(err, "could not read all of %s", name)
				if errors.Is(err, os.ErrNotExist) {
					f = failure.NotFound("file", name, "")
				}
				fails = append(fails, f)
				continue
			}
			done++
		}
		if !form.Human() && !form.Streams() {
			if err := app.PrintList(&buffered, form, batches(all)); err != nil {
				return err
			}
		}
		if err := w.Flush(); err != nil {
			return err
		}
		return app.Partly(a, done, fails)
	}
	return c
}

// withoutSecrets returns emit for batches whose secret values are replaced. A dump is about damage, so it goes on.
func withoutSecrets(emit func(batchRow) error) func(batchRow) error {
	return func(b batchRow) error {
		for i := range b.Records {
			if r := &b.Records[i]; r.isSecret {
				r.Value, r.ValueB64 = new("[hidden without --show-secrets]"), ""
			}
		}
		return emit(b)
	}
}

// batches returns the list of batches to print. CSV does not have their records.
func batches(rows []batchRow) app.List[batchRow] {
	return app.List[batchRow]{
		Items: rows,
		ID:    func(b batchRow) string { return strconv.FormatInt(b.BaseOffset, 10) },
		Columns: []app.Column[batchRow]{
			{Name: "file"}, {Name: "position"}, {Name: "size"}, {Name: "base_offset"}, {Name: "last_offset"}, {Name: "count"}, {Name: "leader_epoch"},
			{Name: "compression"}, {Name: "max_timestamp"}, {Name: "producer_id"}, {Name: "producer_epoch"}, {Name: "base_sequence"}, {Name: "valid"},
		},
	}
}

// ErrDamaged is the error of Batches for bytes that are not a complete batch.
var ErrDamaged = errors.New("the file is incomplete, damaged or not a log segment")

// Batches calls f with the position and bytes of each batch in the first most bytes of a segment. The bytes are valid until
// f returns. Batches returns the position after the last batch. Zeros at the end are unused space, and not an error.
func Batches(name string, most int64, f func(at int64, b []byte) error) (end int64, err error) {
	file, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	st, err := file.Stat()
	if err != nil {
		return 0, err
	}
	if st.IsDir() {
		return 0, fmt.Errorf("this is a directory; name a file in it, such as %s/00000000000000000000.log", strings.TrimSuffix(name, "/"))
	}
	size := min(st.Size(), most)
	r := bufio.NewReaderSize(io.LimitReader(file, size), 256<<10)
	var buf []byte
	for end < size {
		head, err := r.Peek(record.PeekSize)
		switch {
		case zeros(head):
			return end, restIsZero(r, end)
		case errors.Is(err, io.EOF):
			return end, fmt.Errorf("position %d: %w: only %d bytes are left, which is less than a batch", end, ErrDamaged, len(head))
		case err != nil:
			return end, err
		}
		n, err := record.Peek(head)
		switch {
		case err != nil:
			return end, fmt.Errorf("position %d: %w: %w", end, ErrDamaged, err)
		case n > maxBatch || int64(n) > size-end:
			return end, fmt.Errorf("position %d: %w: a batch has %d bytes, but only %d are left", end, ErrDamaged, n, size-end)
		}
		buf = slices.Grow(buf[:0], n)[:n]
		if _, err := io.ReadFull(r, buf); err != nil {
			return end, err
		}
		if err := f(end, buf); err != nil {
			return end, err
		}
		end += int64(n)
	}
	return end, nil
}

// errEnough ends Batches when the limit is reached.
var errEnough = errors.New("enough")

// dumpFile emits the batches of a segment. If limit is above 0, it stops after that many.
func dumpFile(codecs *record.Codecs, name string, limit int64, withRecords bool, emit func(batchRow) error) error {
	n := int64(0)
	_, err := Batches(name, math.MaxInt64, func(at int64, b []byte) error {
		row := batchRow{File: name, Position: at, Size: len(b), Magic: record.Magic(b)}
		row.read(codecs, b, withRecords)
		if err := emit(row); err != nil {
			return err
		}
		if n++; n == limit {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// read sets the fields of a row from the bytes of a batch.
func (row *batchRow) read(codecs *record.Codecs, b []byte, withRecords bool) {
	if row.Magic != 2 {
		row.Error = fmt.Sprintf("message format %d is not supported", row.Magic)
		return
	}
	batch, _, err := record.Next(b)
	if err != nil {
		row.Error = err.Error()
		return
	}
	row.BaseOffset, row.LastOffset, row.Count, row.LeaderEpoch = batch.BaseOffset(), batch.LastOffset(), batch.Count(), batch.LeaderEpoch()
	row.Compression, row.TimestampType, row.MaxTimestamp = batch.Codec().String(), batch.TimestampType().String(), humanize.Time(batch.MaxTimestamp())
	row.ProducerID, row.ProducerEpoch, row.BaseSequence = batch.ProducerID(), batch.ProducerEpoch(), batch.BaseSequence()
	row.Transactional, row.Control, row.CRC = batch.IsTransactional(), batch.IsControl(), fmt.Sprintf("%08x", batch.CRC())
	if err := batch.Check(); err != nil {
		row.Error = err.Error()
		return
	}
	row.Valid = true
	if !withRecords {
		return
	}
	err = batch.Each(codecs, record.OutputLimit(len(b)), func(r record.Record) error {
		rec := recordRow{Offset: r.Offset, Timestamp: humanize.Time(r.Timestamp), isSecret: confidential.Holds(r.Key, r.Value)}
		if batch.IsControl() {
			if t, err := record.ParseControl(r.Key); err == nil {
				s := t.String()
				rec.Key = &s
			}
		} else {
			rec.Key, rec.KeyB64 = records.TextOrBase64(r.Key)
		}
		rec.Value, rec.ValueB64 = records.TextOrBase64(r.Value)
		for it := r.Headers.Iter(); ; {
			h, ok := it.Next()
			if !ok {
				break
			}
			v, v64 := records.TextOrBase64(h.Value)
			rec.Headers = append(rec.Headers, records.JSONHeader{Key: string(h.Key), Value: v, ValueB64: v64})
		}
		row.Records = append(row.Records, rec)
		return nil
	})
	if err != nil {
		row.Valid, row.Error = false, err.Error()
	}
}

// print prints the batch and its records for people.
func (row batchRow) print(w io.Writer) error {
	fmt.Fprintf(w, "batch at %d  %s  offsets %d..%d  %s  epoch %d  %s  %s", row.Position, humanize.Bytes(int64(row.Size)), row.BaseOffset, row.LastOffset,
		humanize.Count(int(row.Count), "record"), row.LeaderEpoch, humanize.OrDash(row.Compression), row.MaxTimestamp)
	if row.TimestampType != "CreateTime" {
		fmt.Fprintf(w, " (%s)", row.TimestampType)
	}
	if row.ProducerID >= 0 {
		fmt.Fprintf(w, "  producer %d epoch %d sequence %d", row.ProducerID, row.ProducerEpoch, row.BaseSequence)
	}
	if row.Transactional {
		fmt.Fprint(w, "  transactional")
	}
	if row.Control {
		fmt.Fprint(w, "  control")
	}
	if row.Error != "" {
		fmt.Fprintf(w, "  INVALID: %s", row.Error)
	}
	fmt.Fprintln(w)
	for _, r := range row.Records {
		fmt.Fprintf(w, "  %d  %s  %s  %s", r.Offset, r.Timestamp, shown(r.Key, r.KeyB64), shown(r.Value, r.ValueB64))
		for _, h := range r.Headers {
			fmt.Fprintf(w, "  %s=%s", h.Key, shown(h.Value, h.ValueB64))
		}
		fmt.Fprintln(w)
	}
	return nil
}

// shown returns a text, with quotes if it needs them, null, or base64.
func shown(text *string, b64 string) string {
	switch {
	case b64 != "":
		return "base64:" + b64
	case text == nil:
		return "null"
	case *text == "" || strings.ContainsAny(*text, " \"\\") || strconv.Quote(*text) != `"`+*text+`"`:
		return strconv.Quote(*text)
	}
	return *text
}

// zeros reports whether b has only zeros.
func zeros(b []byte) bool { return len(bytes.Trim(b, "\x00")) == 0 }

// restIsZero checks that only zeros follow.
func restIsZero(r io.Reader, pos int64) error {
	buf := make([]byte, 64<<10)
	for {
		n, err := r.Read(buf)
		if !zeros(buf[:n]) {
			return fmt.Errorf("position %d: %w: other bytes follow zeros", pos, ErrDamaged)
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
