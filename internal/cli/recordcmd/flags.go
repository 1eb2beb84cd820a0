package recordcmd

import (
	"bufio"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/decode"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
)

// RangeHelp is the part of a command's help that explains ranges.
const RangeHelp = `A range is FROM or FROM:TO, and does not include TO. Both can be start, end, an offset (1000), +N
after the start (in TO: after FROM), -N records before the end, or a time (2026-01-31T15:04, -1h,
now). For example, start:end is everything so far, -1h:now the last hour, and 2026-01-31:1d one
day. A time may begin with @, and must if it is a number since 1970.`

// FormHelp is the part of a command's help that explains -f.
const FormHelp = `-f is json, for one object per line; csv, for a column for each field of JSON values; spreadsheet,
for CSV of whole records that a spreadsheet leaves unchanged; or a text in the record format of
franz-go and rpk:
  %k key, %v value, %h{%k=%v } headers, %t topic, %p partition, %o offset, %d timestamp,
  %d{go[2006-01-02 15:04:05]} timestamp as a date, %K %V %H lengths, %% percent sign, \t \n

--key and --value also decode binary data to JSON: int16, int32, int64, uint32, uint64, float32 and
float64 in big-endian order, uuid, msgpack, protobuf:MESSAGE with --descriptor, and internal for
the topics of the coordinators.`

// FormFlags holds the flags of a command that prints records.
type FormFlags struct {
	layout, key, value string
	columns            []string
	changed            func(string) bool
}

// NewFormFlags adds -f, --key and --value to a command. layout is the default of -f.
func NewFormFlags(c *cobra.Command, layout string) *FormFlags {
	f := &FormFlags{changed: c.Flags().Changed}
	c.Flags().StringVarP(&f.layout, "format", "f", layout,
		`output format: json, csv, spreadsheet, or a text such as %p %o %k %v\n (default "`+layout+`")`)
	c.Flags().Lookup("format").DefValue = "" // pflag would double the backslash
	c.Flags().StringVar(&f.key, "key", "text", "print keys as text, json, hex or base64, or decode them as for --value")
	c.Flags().StringVar(&f.value, "value", "text",
		"print values as text, json, hex or base64, or decode int64, msgpack, protobuf:MESSAGE and others")
	c.Flags().StringSliceVar(&f.columns, "columns", nil,
		"with -f csv: fields, or %k %v %t %p %o %d (default: the first record's fields)")
	for _, name := range []string{"key", "value"} {
		_ = c.RegisterFlagCompletionFunc(name, app.CompleteValues(append(records.ShownAs(), decode.Names()...)...))
	}
	_ = c.RegisterFlagCompletionFunc("format",
		app.CompleteValues("json", records.CSV, records.Spreadsheet, `%k\t%v\n`, `%p %o %k %v\n`))
	return f
}

// Form returns the Form that the flags describe. pretty reports whether the output is a terminal.
func (f *FormFlags) Form(c *cobra.Command, pretty bool) (*records.Form, error) {
	form := records.FormOptions{Layout: f.layout, Columns: f.columns, Pretty: pretty, Escape: pretty}
	if f.layout != "json" && !f.isTable() && !strings.Contains(f.layout, "%") {
		return nil, app.Usage(c, `-f %s: the format has no field; use json, csv, or a text such as '%%k,%%v\n'`, f.layout)
	}
	if len(f.columns) > 0 && !f.isTable() {
		return nil, app.Usage(c, "--columns needs -f csv or -f spreadsheet")
	}
	var err error
	if form.Key, err = shownAs(f.key); err != nil {
		return nil, app.Usage(c, "--key %s: %s", f.key, err)
	}
	if form.Value, err = shownAs(f.value); err != nil {
		return nil, app.Usage(c, "--value %s: %s", f.value, err)
	}
	if f.layout == "json" && pretty && !f.changed("value") {
		form.Value = records.JSON
	}
	made, err := records.NewForm(form)
	if err != nil {
		return nil, app.Usage(c, "-f %s: %s", f.layout, err)
	}
	return made, nil
}

func (f *FormFlags) isTable() bool { return f.layout == records.CSV || f.layout == records.Spreadsheet }

// shownAs parses --key or --value. What Decoding converts is then shown as text.
func shownAs(name string) (records.Shown, error) {
	if isFormat(name) {
		return records.Text, nil
	}

	return records.ParseShown(name)
}

// Selection holds the flags that select which records of a topic a command reads.
type Selection struct {
	// Partitions are the values of -p. None means all partitions.
	Partitions []int32
	// Skips counts what --skip-unreadable skips.
	records.Skips
	// ShowSecrets is the value of --show-secrets.
	ShowSecrets bool

	isolation string
}

// Flags adds the flags to a command.
func (s *Selection) Flags(c *cobra.Command) {
	f := c.Flags()
	f.Int32SliceVarP(&s.Partitions, "partitions", "p", nil, "only these partitions, such as 0,1")
	f.Lookup("partitions").DefValue = ""
	f.StringVar(&s.isolation, "isolation", "read_committed", "isolation level: read_uncommitted or read_committed")
	_ = c.RegisterFlagCompletionFunc("isolation", app.CompleteValues("read_uncommitted", "read_committed"))
	f.BoolVar(&s.Allowed, "skip-unreadable", false, "skip records that cannot be read, and exit with code 7")
	f.BoolVar(&s.ShowSecrets, "show-secrets", false, "also read Connect's configuration, with its passwords")
}

// Committed reports whether --isolation is read_committed. Without that flag, the client property can ask for the others.
func (s *Selection) Committed(c *cobra.Command) (bool, error) {
	properties, _ := c.Flags().GetStringArray("property") // none if the command has no root
	if !c.Flags().Changed("isolation") && slices.Contains(properties, "isolation.level=read_uncommitted") {
		return false, nil
	}

	switch strings.ReplaceAll(s.isolation, "-", "_") {
	case "read_committed", "committed":
		return true, nil
	case "read_uncommitted", "uncommitted":
		return false, nil
	}
	return false, app.Usage(c, "--isolation %s: must be read_uncommitted or read_committed", s.isolation)
}

// Sink prints records to standard output, many in one write. Only one goroutine may use it.
type Sink struct {
	// Records is the number of printed records, and Bytes the size of their keys and values.
	Records, Bytes int64

	w      *bufio.Writer
	form   *records.Form
	prefix func([]byte, *kgo.Record) []byte
	line   []byte

	current records.Decoded // a field, so that no record allocates one

	decoding *Decoding // nil without --decode
	hint     func()    // called for the first value that seems to have a schema; may be nil
}

// NewSink returns a Sink for a's standard output. On a terminal, form must escape control characters. The caller must call
// Flush at the end.
func NewSink(a *app.App, form *records.Form) *Sink {
	a.HearClosedPipe()
	return &Sink{w: bufio.NewWriterSize(app.Unfiltered(a.Out), 256<<10), form: form}
}

// Print prints one record. It can stay in the buffer until Flush.
func (s *Sink) Print(r *kgo.Record) (err error) {
	s.current = records.Decoded{Record: *r}
	if d := s.decoding; d != nil && d.keepsBytes {
		err = d.Err()
	} else if d != nil {
		s.current, err = d.convert(r, !d.filtered)
	}
	if err != nil {
		return err
	}

	return s.printDecoded(r, &s.current)
}

// printDecoded prints what has become of a record.
func (s *Sink) printDecoded(r *kgo.Record, decoded *records.Decoded) (err error) {
	s.line = s.line[:0]
	if s.prefix != nil {
		s.line = s.prefix(s.line, r)
	}
	if s.line, err = s.form.Format(s.line, decoded); err != nil {
		return err
	}
	if s.hint != nil && subjects.LooksEncoded(r) {
		s.hint()
		s.hint = nil
	}
	if _, err := s.w.Write(s.line); err != nil {
		return err
	}
	s.Records++
	s.Bytes += int64(len(r.Key) + len(r.Value))
	return nil
}

// Flush writes the buffer.
func (s *Sink) Flush() error { return s.w.Flush() }
