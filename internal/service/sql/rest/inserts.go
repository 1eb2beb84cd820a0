package rest

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

const (
	// insertBufferBytes is how much of a request is read at once. The rows in it are written together, up to
	// maxBatchBytes as records.
	insertBufferBytes = 256 << 10
	maxBatchBytes     = 4 << 20
	// maxRowDepth limits the nesting of a row's JSON.
	maxRowDepth = 10_000
)

// inserts serves /inserts-stream. It acknowledges rows in order, and ends at the first one that it cannot write.
func (a *api) inserts(c *call) error {
	control := http.NewResponseController(c.w)
	_ = control.EnableFullDuplex() // HTTP/2 always is

	account := budget.FromContext(c.r.Context())
	if err := account.Charge("the request", insertBufferBytes); err != nil {
		return err
	}
	in := &lineReader{Reader: bufio.NewReaderSize(c.r.Body, insertBufferBytes), memory: budget.NewReservation(account)}

	line, err := in.next()
	if errors.As(err, new(*budget.ExceededError)) {
		return err
	}
	var head struct{ Target string }
	if err != nil || json.Unmarshal(line, &head) != nil || head.Target == "" {
		return errors.New(`the first line must name a stream or a table, as in {"target": "orders"}`)
	}
	_ = control.SetReadDeadline(time.Time{})
	defer c.interruptReading(control)()

	inserter, err := c.NewInserter(c.r.Context(), nameOf(head.Target))
	if err != nil {
		return err
	}
	media := mediaDelimited
	if accepted(c.r, media) == mediaJSON {
		media = mediaJSON
	}
	i := &insertion{
		call:   c,
		in:     in,
		out:    newStream(c, media),
		rows:   newRowReader(inserter),
		memory: budget.NewReservation(account),
	}
	defer i.out.close()
	if err := i.run(); err != nil {
		e := asAPIError(c.explain(err))
		entity := e.entity()
		e.sent, entity["status"], entity["seq"] = true, "error", i.acknowledged
		_ = i.out.add(marshal(entity)) // the client has left
		return e
	}
	return nil
}

// interruptReading makes reading the body fail once the user's login ends, until stop is called.
func (c *call) interruptReading(control *http.ResponseController) (stop func()) {
	interrupted := make(chan struct{})
	cancel := context.AfterFunc(c.Login, func() {
		defer close(interrupted)
		_ = control.SetReadDeadline(time.Now()) // works on all our listeners
	})

	return func() {
		if !cancel() {
			<-interrupted
		}
	}
}

// nameOf returns a name as a statement would read it.
func nameOf(text string) syntax.Name {
	if last := len(text) - 1; last > 0 && (text[0] == '`' || text[0] == '"') && text[last] == text[0] {
		name := strings.ReplaceAll(text[1:last], text[:1]+text[:1], text[:1])
		return syntax.Name{Value: name, Spelling: name, Quoted: true}
	}
	return syntax.Name{Value: strings.ToUpper(text), Spelling: text}
}

// lineReader reads the lines of a request, and charges for the current one.
type lineReader struct {
	*bufio.Reader
	memory budget.Reservation
}

// next returns the next line, even if no line break ends it.
func (in *lineReader) next() (line []byte, _ error) {
	for {
		part, err := in.ReadSlice('\n')
		if len(line)+len(part) > maxBodyBytes {
			return nil, fmt.Errorf("the line exceeds the limit of %d MiB; send one row on each line", maxBodyBytes>>20)
		}
		if err := in.memory.Resize("a line of the request", 2*(len(line)+len(part))); err != nil {
			return nil, err
		}
		line = append(line, part...)

		switch {
		case errors.Is(err, bufio.ErrBufferFull):
		case err == nil, errors.Is(err, io.EOF) && len(line) > 0:
			return line, in.memory.Resize("a line of the request", int(budget.JSONBytes(line)))
		default:
			return nil, err
		}
	}
}

type insertion struct {
	*call
	in   *lineReader
	out  *stream
	rows *rowReader

	batch        []*kgo.Record
	batchBytes   int
	memory       budget.Reservation // covers batchBytes
	acknowledged int
}

func (i *insertion) run() error {
	for {
		// A client may wait for the acknowledgments before it sends more.
		if waiting, _ := i.in.Peek(i.in.Buffered()); bytes.IndexByte(waiting, '\n') < 0 || i.batchBytes > maxBatchBytes {
			if err := i.write(); err != nil {
				return err
			}
		}
		line, err := i.in.next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err == nil && len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		var record *kgo.Record
		if err == nil {
			record, err = i.record(line)
		}
		if err != nil {
			return cmp.Or(i.write(), err)
		}
		i.batch = append(i.batch, record)
		i.batchBytes += 2 * int(records.Size(record)) // the producer makes a copy
	}
}

// record turns a line into a record, and charges for both steps.
func (i *insertion) record(line []byte) (*kgo.Record, error) {
	const what, encodedCopies = "the rows of the request", 3

	decoded := i.batchBytes + i.rows.expansion.Bytes(len(line))
	if err := i.memory.Resize(what, decoded); err != nil {
		return nil, err
	}
	row, err := i.rows.row(i.r.Context(), line)
	if err != nil {
		return nil, err
	}

	size := 0
	for column, v := range row {
		size += len(i.rows.scope[column].Name) + types.TextSize(v, &i.rows.scope[column].Type)
	}
	if size > eval.MaxRowBytes {
		return nil, eval.ErrRowTooLarge
	}
	if err := i.memory.Resize(what, decoded+encodedCopies*size); err != nil {
		return nil, err
	}

	return i.rows.Record(i.r.Context(), row)
}

// write produces the batch, and acknowledges its rows.
func (i *insertion) write() error {
	batch := i.batch
	i.batch, i.batchBytes = nil, 0
	if len(batch) > 0 {
		if err := i.rows.Produce(i.r.Context(), batch...); err != nil {
			return fmt.Errorf("%w; some of the %d rows from this one on may have been written", err, len(batch))
		}
	}
	var line []byte
	for range batch {
		line = strconv.AppendInt(append(line[:0], `{"status":"ok","seq":`...), int64(i.acknowledged), 10)
		if err := i.out.add(append(line, '}')); err != nil {
			return err
		}
		i.acknowledged++
	}
	return i.out.flush()
}

// rowReader turns JSON objects into the records of a source.
type rowReader struct {
	*engine.Inserter
	scope  check.Scope
	codecs map[int]format.Codec // by the index of each column that can be written

	expansion format.Expansion

	columns map[string]int // by the names that rows have used
	values  [][]byte       // the JSON for each column of the current row, or nil
}

func newRowReader(inserter *engine.Inserter) *rowReader {
	r := &rowReader{Inserter: inserter, scope: inserter.Target.Scope(""), codecs: map[int]format.Codec{}, columns: map[string]int{}}
	r.values = make([][]byte, len(r.scope))

	_, keys := inserter.Target.Part(plan.KeyRole)
	_, values := inserter.Target.Part(plan.ValueRole)
	var columns []types.Field
	for _, i := range slices.Concat(keys, values, []int{plan.RowTime}) {
		columns = append(columns, r.scope[i].Field)
		spec := format.Spec{Format: format.JSON, Unwrapped: true, Strict: true}
		r.codecs[i] = format.New(format.Options{Spec: spec, Columns: []types.Field{r.scope[i].Field}, Positions: []int{i}})
	}

	r.expansion = format.ExpansionOf(format.JSON, columns)
	return r
}

func (r *rowReader) row(ctx context.Context, line []byte) (types.Row, error) {
	defer clear(r.values)
	if err := r.split(line); err != nil {
		return nil, err
	}

	row := make(types.Row, len(r.scope))
	for column, value := range r.values {
		if value == nil {
			continue
		}
		if err := r.decode(ctx, column, value, row); err != nil {
			return nil, fmt.Errorf("the column %s cannot hold its value: %w", r.scope[column].Field, err)
		}
	}
	return row, nil
}

// split fills r.values from a line. If a column has two fields, the last one counts.
func (r *rowReader) split(line []byte) error {
	var unknown error // counts only in valid JSON

	s := jsonscan.Scanner{Data: line, MaxDepth: maxRowDepth}
	isObject := s.Peek() == '{'
	for i := 0; isObject && s.More(i, '}'); i++ {
		name, value := s.Key(), s.Skip()
		if unknown != nil {
			continue
		}

		var column int
		if column, unknown = r.column(name); unknown == nil {
			r.values[column] = value
		}
	}

	switch err := s.End(); {
	case errors.Is(err, jsonscan.ErrNotUTF8):
		return errors.New("the line is not valid UTF-8; convert the rows to that encoding")
	case err != nil || !isObject:
		return errors.New("the line is not a JSON object; send one on each line")
	}
	return unknown
}

// column returns the index of the column that a field is for.
func (r *rowReader) column(name []byte) (int, error) {
	if column, ok := r.columns[string(name)]; ok {
		return column, nil
	}

	found := nameOf(string(name)).Find(len(r.scope), func(i int) string { return r.scope[i].Name })
	if len(found) != 1 || r.codecs[found[0]] == nil {
		return 0, fmt.Errorf("%s has no column %s that can be written; DESCRIBE lists its columns",
			r.Target.Noun(), syntax.Shorten(string(name)))
	}

	if len(r.columns) < 2*len(r.scope) { // a name has any number of spellings
		r.columns[string(name)] = found[0]
	}
	return found[0], nil
}

func (r *rowReader) decode(ctx context.Context, column int, value json.RawMessage, row types.Row) (err error) {
	// Topics have times as numbers, but clients send them as queries return them.
	if t := r.scope[column].Type; t.IsTemporal() && value[0] == '"' {
		row[column], err = types.Cast(types.Of(types.KindString), t).Apply(plainText(value))
	} else {
		_, err = r.codecs[column].Decode(ctx, nil, value, row)
	}
	return err
}
