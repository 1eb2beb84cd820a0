package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Printout is the result of PRINT, ready to run. It shows every record that was written after Execute returned it.
type Printout struct {
	statement *syntax.Print
	cluster   Cluster
	spans     []records.Span
	window    *plan.KeyWindow // in the keys, if a stream or a table declares that
}

// IsResult implements Result.
func (*Printout) IsResult() {}

func (x *inspector) print(s *syntax.Print) (Result, error) {
	topic := s.Topic.Spelling
	_, err := x.guard.authorize(topic, kmsg.ACLOperationRead)
	if errors.Is(err, ErrNoTopic) {
		topics, _ := x.Cluster.Topics(x.ctx) // only for the advice
		advice := strings.ReplaceAll(syntax.Suggest(topic, topics, "SHOW TOPICS lists them"), "`", "")
		return nil, s.Topic.Pos.Failf(sqlstate.UndefinedTable,
			"there is no topic %s; %s", syntax.Shorten(topic), advice)
	} else if err != nil {
		return nil, err
	}
	spans, err := x.Cluster.Spans(x.ctx, topic, exec.Everything())
	for i := range spans {
		if !s.FromBeginning {
			spans[i].Start = spans[i].End
		}
		spans[i].End = records.Open
	}
	p := &Printout{statement: s, cluster: x.Cluster, spans: spans}
	for _, name := range x.names.sourcesOf([]string{topic}) {
		p.window = cmp.Or(p.window, x.catalog.Sources[name].Window)
	}
	return p, err
}

// Run passes a line for each record to each, without a line break, until LIMIT is reached or ctx ends. It returns ctx's error or
// each's. A line that names the format comes before the first key and value, and whenever the format changes.
func (p *Printout) Run(ctx context.Context, each func(line string) error) (err error) {
	defer recoverAsError(&err)
	key := &printer{title: "Key", header: schema.KeyHeader, registry: p.cluster.Registry(), window: p.window}
	key.cutter = exec.NewWindowSplitter(p.window)
	value := &printer{title: "Value", header: schema.ValueHeader, registry: p.cluster.Registry()}

	ctx, account := budget.Scope(ctx)
	defer account.Close()
	memory := budget.NewReservation(account)

	var seen, shown int64
	err = p.cluster.Read(ctx, p.spans, func(r *kgo.Record) error {
		if seen++; (seen-1)%max(p.statement.Interval, 1) != 0 {
			return nil
		}

		const lineCopies = 16 // as escaped or hexadecimal text, in a line and in a message
		size := budget.JSONBytes(r.Key) + budget.JSONBytes(r.Value) + lineCopies*records.Size(r)
		if err := memory.Resize("a record", int(size)); err != nil {
			return err
		}

		var lines []string
		line := fmt.Sprintf("rowtime: %s Z, key: %s, value: %s, partition: %d", r.Timestamp.UTC().Format("2006/01/02 15:04:05.000"),
			key.text(ctx, r, r.Key, &lines), value.text(ctx, r, r.Value, &lines), r.Partition)
		for _, line := range append(lines, line) {
			if err := each(line); err != nil {
				return err
			}
		}
		if shown++; shown == p.statement.Limit {
			return exec.ErrLimit
		}
		return nil
	})
	if errors.Is(err, exec.ErrLimit) {
		return nil
	}
	return err
}

// printer shows the keys or the values of a topic.
type printer struct {
	title, header string
	registry      format.Registry
	window        *plan.KeyWindow
	cutter        exec.WindowSplitter
	format        string // the last one that it has named
}

// text returns data as one line. It appends a line to notes if the format has changed.
func (p *printer) text(ctx context.Context, r *kgo.Record, data []byte, notes *[]string) string {
	if data == nil {
		return "<null>"
	}
	data, start, end, isWindowed := p.cutter.Cut(data)
	name, text := p.guess(ctx, format.Sample{Header: exec.LastHeader(r.Headers, p.header), Data: data})
	if isWindowed {
		name, text = fmt.Sprintf("%s(%s)", p.window.Kind, name), fmt.Sprintf("[%s@%d/%d]", text, start, end)
	}
	if name != p.format {
		p.format, *notes = name, append(*notes, p.title+" format: "+name)
	}
	return text
}

func (p *printer) guess(ctx context.Context, s format.Sample) (name, text string) {
	spec, t, err := format.Inference{Registry: p.registry}.Infer(ctx, []format.Sample{s})
	if err == nil && spec.Format.UsesRegistry() {
		columns := t.Fields
		if spec.Unwrapped {
			columns = []types.Field{{Name: "VALUE", Type: t}}
		}
		row := make(types.Row, len(columns))
		codec := format.New(format.Options{Spec: spec, Columns: columns, Registry: p.registry})
		if _, err := codec.Decode(ctx, s.Header, s.Data, row); err == nil && spec.Unwrapped {
			return string(spec.Format), string(types.TimesAsText.Append(nil, row[0], &t))
		} else if err == nil {
			return string(spec.Format), string(types.TimesAsText.AppendObject(nil, row, columns))
		}
	}
	text = strings.NewReplacer("\n", `\n`, "\r", `\r`, "\t", `\t`).Replace(string(s.Data))
	if utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl) {
		if spec.Format == format.JSON {
			return "JSON", text
		}
		return "KAFKA_STRING", text
	}
	var number int64
	for _, b := range s.Data {
		number = number<<8 | int64(b)
	}
	switch len(s.Data) {
	case 4:
		return "KAFKA_INT", fmt.Sprint(int32(number))
	case 8:
		return "KAFKA_BIGINT", fmt.Sprint(number)
	}
	return "BYTES", fmt.Sprintf("0x%X", s.Data)
}
