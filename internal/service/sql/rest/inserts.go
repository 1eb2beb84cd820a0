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
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/service/sql/check"
	"github.com/klamm/klamm/internal/service/sql/engine"
	"github.com/klamm/klamm/internal/service/sql/format"
	"github.com/klamm/klamm/internal/service/sql/plan"
	"github.com/klamm/klamm/internal/service/sql/syntax"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// insertBufferBytes is how much of a request is read at once. The rows in it are written together.
const insertBufferBytes = 256 << 10

// inserts serves /inserts-stream. It acknowledges rows in order, and ends at the first one that it cannot write.
func (a *api) inserts(c *call) error {
	control := http.NewResponseController(c.w)
	_ = control.EnableFullDuplex() // HTTP/2 always is
	in := bufio.NewReaderSize(c.r.Body, insertBufferBytes)
	line, err := readLine(in)
	var head struct{ Target string }
	if err != nil || json.Unmarshal(line, &head) != nil || head.Target == "" {
		return errors.New(`the first line must name a stream or a table, as in {"target": "orders"}`)
	}
	_ = control.SetReadDeadline(time.Time{})
	inserter, err := c.NewInserter(c.r.Context(), nameOf(head.Target))
	if err != nil {
		return err
	}
	media := mediaDelimited
	if accepted(c.r, media) == mediaJSON {
		media = mediaJSON
	}
	i := &insertion{call: c, in: in, out: newStream(c, media), rows: newRowReader(inserter)}
	defer i.out.close()
	if err := i.run(); err != nil {
		e := asAPIError(err)
		entity := e.entity()
		e.sent, entity["status"], entity["seq"] = true, "error", i.acknowledged
		_ = i.out.add(marshal(entity)) // the client has left
		return e
	}
	return nil
}

// nameOf returns a name as a statement would read it.
func nameOf(text string) syntax.Name {
	if last := len(text) - 1; last > 0 && (text[0] == '`' || text[0] == '"') && text[last] == text[0] {
		name := strings.ReplaceAll(text[1:last], text[:1]+text[:1], text[:1])
		return syntax.Name{Value: name, Spelling: name, Quoted: true}
	}
	return syntax.Name{Value: strings.ToUpper(text), Spelling: text}
}

// readLine returns the next line, even if no line break ends it.
func readLine(in *bufio.Reader) (line []byte, err error) {
	for {
		part, err := in.ReadSlice('\n')
		switch line = append(line, part...); {
		case len(line) > maxBodyBytes:
			return nil, fmt.Errorf("the line has more than %d MiB; send one row on each line", maxBodyBytes>>20)
		case errors.Is(err, io.EOF) && len(line) > 0:
			return line, nil
		case !errors.Is(err, bufio.ErrBufferFull):
			return line, err
		}
	}
}

type insertion struct {
	*call
	in   *bufio.Reader
	out  *stream
	rows *rowReader

	batch        []*kgo.Record
	acknowledged int
}

func (i *insertion) run() error {
	for {
		// A client may wait for the acknowledgments before it sends more.
		if waiting, _ := i.in.Peek(i.in.Buffered()); bytes.IndexByte(waiting, '\n') < 0 {
			if err := i.write(); err != nil {
				return err
			}
		}
		line, err := readLine(i.in)
		if errors.Is(err, io.EOF) {
			return nil
		} else if err == nil && len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		var record *kgo.Record
		if err == nil {
			record, err = i.rows.record(i.r.Context(), line)
		}
		if err != nil {
			return cmp.Or(i.write(), err)
		}
		i.batch = append(i.batch, record)
	}
}

// write produces the batch, and acknowledges its rows.
func (i *insertion) write() error {
	batch := i.batch
	if i.batch = nil; len(batch) > 0 {
		if err := i.Cluster.Produce(i.r.Context(), batch...); err != nil {
			return fmt.Errorf("%w; some of the %d rows from this one on may have been written", err, len(batch))
		}
	}
	for range batch {
		if err := i.out.add(fmt.Appendf(nil, `{"status":"ok","seq":%d}`, i.acknowledged)); err != nil {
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
}

func newRowReader(inserter *engine.Inserter) *rowReader {
	r := &rowReader{Inserter: inserter, scope: inserter.Target.Scope(""), codecs: map[int]format.Codec{}}
	_, keys := inserter.Target.Part(plan.KeyRole)
	_, values := inserter.Target.Part(plan.ValueRole)
	for _, i := range slices.Concat(keys, values, []int{plan.RowTime}) {
		spec := format.Spec{Format: format.JSON, Unwrapped: true, Strict: true}
		r.codecs[i] = format.New(format.Options{Spec: spec, Columns: []types.Field{r.scope[i].Field}, Positions: []int{i}})
	}
	return r
}

func (r *rowReader) record(ctx context.Context, line []byte) (*kgo.Record, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(line, &fields); err != nil || fields == nil {
		return nil, errors.New("the line is not a JSON object; send one on each line")
	}
	row := make(types.Row, len(r.scope))
	for name, value := range fields {
		found := nameOf(name).Find(len(r.scope), func(i int) string { return r.scope[i].Name })
		if len(found) != 1 || r.codecs[found[0]] == nil {
			return nil, fmt.Errorf("%s has no column %s that can be written; DESCRIBE lists its columns", r.Target.Noun(), syntax.Shorten(name))
		}
		if err := r.decode(ctx, found[0], value, row); err != nil {
			return nil, fmt.Errorf("the column %s cannot hold its value: %w", r.scope[found[0]].Field, err)
		}
	}
	return r.Record(ctx, row)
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
