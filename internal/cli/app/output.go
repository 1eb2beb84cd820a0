package app

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/text"
)

// forms are the output formats that -o takes.
var forms = [...]string{"table", "wide", "json", "jsonl", "yaml", "csv", "name", "template=", "schema"}

// Form is the output format that -o chose.
type Form struct{ text string }

// String implements pflag.Value.
func (f *Form) String() string { return f.text }

// Type implements pflag.Value.
func (f *Form) Type() string { return "format" }

// Set implements pflag.Value. It refuses unknown formats and invalid templates.
func (f *Form) Set(s string) error {
	if layout, ok := strings.CutPrefix(s, "template="); ok {
		if _, err := parseTemplate(layout); err != nil {
			return err
		}
	} else if !slices.Contains(forms[:], s) {
		return fmt.Errorf("the formats are %s", strings.Join(forms[:], ", "))
	}
	f.text = s
	return nil
}

// OutputFlag adds -o to a command. The field names in JSON, YAML, CSV and templates are an interface: they are in
// snake_case, and none is ever renamed or removed.
func OutputFlag(c *cobra.Command) *Form {
	f := &Form{text: "table"}
	c.Flags().VarP(f, "output", "o", "output format: table, wide, json, jsonl, yaml, csv, name, template=TEXT or schema")
	_ = c.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(forms[:], cobra.ShellCompDirectiveNoSpace|cobra.ShellCompDirectiveNoFileComp))
	return f
}

// Human reports whether the output is for people: a table or a page.
func (f *Form) Human() bool { return f.text == "table" || f.text == "wide" }

// Wide reports whether the output has all columns.
func (f *Form) Wide() bool { return f.text == "wide" }

// Streams reports whether items can be printed one by one in this format, so that a command need not hold a long list.
func (f *Form) Streams() bool {
	return f.text == "jsonl" || f.text == "name" || strings.HasPrefix(f.text, "template=")
}

// Column is one column of a table and of CSV.
type Column[T any] struct {
	// Name is the field's name in JSON and CSV, in snake_case. Tables show it in capitals.
	Name string
	// Wide columns are left out of -o table.
	Wide bool
	// Sparse columns are left out of a table if they are empty.
	Sparse bool
	// Text returns the cell of a table. If it is nil, the cell is the JSON value: a list of numbers without brackets, and a
	// dash for null, a negative number and an empty value, which all mean that the value is unknown.
	Text func(T) string
	// JSON is the field's name in JSON and CSV if it differs from Name. CSV shows the JSON value, or Text if the value
	// is a list, an object or missing.
	JSON string
}

// List is a list of items and the columns that show them.
type List[T any] struct {
	// Items are what JSON, YAML and templates show, by their json tags.
	Items   []T
	Columns []Column[T]
	// ID returns what -o name prints for an item. If it is nil, -o name prints the first column.
	ID func(T) string
}

// anyList is a List without its type. The code that prints takes this one, so that the binary has it only once.
type anyList struct {
	slice   any // List.Items
	items   []any
	columns []anyColumn
	id      func(i int) string
}

// anyColumn is a Column whose Text takes the index of an item.
type anyColumn Column[int]

// untyped converts a *List.
func untyped(list any) *anyList {
	v := reflect.ValueOf(list).Elem()
	items := v.FieldByName("Items")
	if items.IsNil() { // JSON has [], not null
		items = reflect.MakeSlice(items.Type(), 0, 0)
	}
	byIndex := func(f reflect.Value) func(int) string {
		if f.IsNil() {
			return nil
		}
		return func(i int) string { return f.Call([]reflect.Value{items.Index(i)})[0].String() }
	}
	l := &anyList{slice: items.Interface(), items: make([]any, items.Len()), id: byIndex(v.FieldByName("ID"))}
	for i := range l.items {
		l.items[i] = items.Index(i).Interface()
	}
	columns := v.FieldByName("Columns")
	for i := range columns.Len() {
		field := columns.Index(i).FieldByName
		l.columns = append(l.columns, anyColumn{
			field("Name").String(), field("Wide").Bool(), field("Sparse").Bool(), byIndex(field("Text")), field("JSON").String(),
		})
	}
	return l
}

// PrintList writes the items in the format of f.
func PrintList[T any](a *App, f *Form, l List[T]) error {
	return untyped(&l).print(a, f)
}

// PrintFound is like PrintList, and returns the result of a command that failed for some arguments. If there are no items,
// people read none instead of an empty table, unless there are failures.
func PrintFound[T any](a *App, f *Form, l List[T], fails []*failure.Error, none string) error {
	return untyped(&l).printFound(a, f, fails, none)
}

func (l *anyList) printFound(a *App, f *Form, fails []*failure.Error, none string) error {
	if len(l.items) > 0 || !f.Human() {
		return cmp.Or(l.print(a, f), Partly(a, len(l.items), fails))
	}
	if len(fails) == 0 {
		a.Say("%s", none)
	}
	return Partly(a, 0, fails)
}

// PrintPages writes details of each item: with page for people, separated by blank lines, and otherwise like PrintList.
// asked is how many items the command line named. If it is one, JSON and YAML have the item itself instead of a list.
func PrintPages[T any](a *App, f *Form, asked int, l List[T], page func(w io.Writer, item T)) error {
	return untyped(&l).printPages(a, f, asked, func(w io.Writer, i int) { page(w, l.Items[i]) })
}

func (l *anyList) printPages(a *App, f *Form, asked int, page func(w io.Writer, i int)) error {
	if f.Human() {
		for i := range l.items {
			if i > 0 {
				fmt.Fprintln(a.Out)
			}
			page(withFilter(a.Out), i)
		}
		return nil
	}
	if asked == 1 && len(l.items) == 1 {
		return l.printAs(a, f, l.items[0])
	}
	if asked == 1 && len(l.items) == 0 {
		return nil
	}
	return l.print(a, f)
}

func (l *anyList) print(a *App, f *Form) error { return l.printAs(a, f, l.slice) }

// printAs writes the list. whole is what JSON and YAML show.
func (l *anyList) printAs(a *App, f *Form, whole any) error {
	if layout, ok := strings.CutPrefix(f.text, "template="); ok {
		return printTemplate(a.Out, layout, l.items)
	}
	switch f.text {
	case "json":
		return PrintJSON(a.Out, whole)
	case "jsonl":
		enc := Encoder(a.Out)
		for _, it := range l.items {
			if err := enc.Encode(it); err != nil {
				return err
			}
		}
		return nil
	case "yaml":
		return PrintYAML(a.Out, whole)
	case "csv":
		return l.printCSV(a.Out)
	case "name":
		for i, it := range l.items {
			raw, err := fields(it)
			switch {
			case err != nil:
				return err
			case l.id != nil:
				fmt.Fprintln(a.Out, text.Visible(l.id(i)))
			default:
				fmt.Fprintln(a.Out, text.Visible(l.columns[0].cell(i, raw)))
			}
		}
		return nil
	case "schema":
		printSchema(a.Out, reflect.TypeOf(l.slice), "")
		return nil
	}
	return l.printTable(a.Out, f.Wide())
}

// PrintTable writes a row for each item, with the Wide columns only if wide is set.
func PrintTable[T any](w io.Writer, wide bool, items []T, columns []Column[T]) error {
	return untyped(&List[T]{Items: items, Columns: columns}).printTable(w, wide)
}

func (l *anyList) printTable(w io.Writer, wide bool) error {
	columns := slices.DeleteFunc(slices.Clone(l.columns), func(c anyColumn) bool { return c.Wide && !wide })

	header := make([]string, len(columns))
	shown := make([]bool, len(columns))
	for j, col := range columns {
		header[j] = strings.ToUpper(strings.ReplaceAll(col.Name, "_", " "))
		shown[j] = !col.Sparse
	}

	// Only the cells are kept. An item's fields take many times their memory, and a table may have a million rows.
	rows := append(make([][]string, 0, 1+len(l.items)), header)
	for i, item := range l.items {
		raw, err := fields(item)
		if err != nil {
			return err
		}

		row := make([]string, len(columns))
		for j, col := range columns {
			row[j] = col.cell(i, raw)
			shown[j] = shown[j] || row[j] != "-"
		}
		rows = append(rows, row)
	}

	t := NewTable(w)
	for _, row := range rows {
		cells := row[:0]
		for j, cell := range row {
			if shown[j] {
				cells = append(cells, cell)
			}
		}
		t.Row(cells...)
	}

	return t.Flush()
}

// cell returns the cell of an item in a table. raw is the item's JSON.
func (c anyColumn) cell(item int, raw map[string]json.RawMessage) string {
	if c.Text != nil {
		return c.Text(item)
	}
	v := raw[cmp.Or(c.JSON, c.Name)]
	if len(v) > 0 && v[0] == '-' {
		return "-"
	}
	text, ok := scalar(v, true)
	if !ok {
		text = strings.Trim(string(v), "[]")
	}
	return humanize.OrDash(text)
}

func (l *anyList) printCSV(w io.Writer) error {
	out := bufio.NewWriter(w)
	row := make([]string, len(l.columns))
	names := make([]string, len(l.columns))
	for i, col := range l.columns {
		names[i] = cmp.Or(col.JSON, col.Name)
	}
	out.WriteString(text.FormatRow(names...))
	for n, it := range l.items {
		raw, err := fields(it)
		if err != nil {
			return err
		}
		for i, col := range l.columns {
			v, there := raw[names[i]]
			var ok bool
			if row[i], ok = scalar(v, there); !ok && (there || col.Text != nil) {
				row[i] = col.cell(n, raw)
			}
			row[i] = text.EscapeFormula(row[i])
		}
		out.WriteString(text.FormatRow(row...))
	}
	return out.Flush()
}

// fields returns the JSON fields of an item by name, or none if the item is not an object.
func fields(item any) (map[string]json.RawMessage, error) {
	b, err := json.Marshal(item)
	if err != nil || len(b) == 0 || b[0] != '{' {
		return nil, err
	}
	var m map[string]json.RawMessage
	return m, json.Unmarshal(b, &m)
}

// scalar returns a JSON value as CSV has it: strings without quotes, and null as "". ok is false for a list, an object
// and a missing value.
func scalar(v json.RawMessage, there bool) (text string, ok bool) {
	switch {
	case !there || len(v) == 0 || v[0] == '[' || v[0] == '{':
		return "", false
	case v[0] == '"':
		err := json.Unmarshal(v, &text)
		return text, err == nil
	case string(v) == "null":
		return "", true
	}
	return string(v), true
}

// PrintJSON writes v as indented JSON.
func PrintJSON(w io.Writer, v any) error {
	enc := Encoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// Encoder returns an encoder that writes one JSON value per line and does not escape < > &.
func Encoder(w io.Writer) *json.Encoder {
	enc := json.NewEncoder(text.JSONWriter{Writer: w})
	enc.SetEscapeHTML(false)
	return enc
}

// printTemplate writes each item with a template. The fields have the names of -o json.
func printTemplate(w io.Writer, layout string, items []any) error {
	t, err := parseTemplate(layout)
	if err != nil {
		return err
	}
	for _, it := range items {
		b, err := json.Marshal(it)
		if err != nil {
			return err
		}
		var v any
		d := json.NewDecoder(bytes.NewReader(b))
		d.UseNumber()
		if err := d.Decode(&v); err != nil {
			return err
		}
		if filterOf(w) != nil { // the template's own colours stay
			v = visibleValue(v)
		}
		out, err := t.append(nil, v)
		if err != nil {
			return &failure.Error{Code: failure.CodeUsage, What: "the template failed", Why: err.Error(), Try: "-o schema, which lists the fields"}
		}
		if !bytes.HasSuffix(out, []byte("\n")) {
			out = append(out, '\n')
		}
		if _, err := Unfiltered(w).Write(out); err != nil {
			return err
		}
	}
	return nil
}

// visibleValue returns a decoded JSON value without control characters in its strings and keys.
func visibleValue(v any) any {
	switch v := v.(type) {
	case string:
		return text.Visible(v)
	case []any:
		for i := range v {
			v[i] = visibleValue(v[i])
		}
	case map[string]any:
		visible := make(map[string]any, len(v))
		for key, value := range v {
			visible[text.Visible(key)] = visibleValue(value)
		}
		return visible
	}
	return v
}

// printSchema writes the name and type of each JSON field of a type, one per line. Nested fields are indented.
func printSchema(w io.Writer, t reflect.Type, indent string) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return
	}
	for i := range t.NumField() {
		f := t.Field(i)
		if f.Anonymous && f.Tag.Get("json") == "" {
			printSchema(w, f.Type, indent)
			continue
		}
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "" || name == "-" || !f.IsExported() {
			continue
		}
		fmt.Fprintf(w, "%s%s  %s\n", indent, name, schemaText(f.Type))
		printSchema(w, f.Type, indent+"  ")
	}
}

// schemaText returns the name of a type's JSON form.
func schemaText(t reflect.Type) string {
	if t.Kind() == reflect.Pointer {
		return schemaText(t.Elem()) + " or null"
	}
	if t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) { // a time, for example
		return "text"
	}
	switch t.Kind() {
	case reflect.Slice:
		return "list of " + schemaText(t.Elem())
	case reflect.Map:
		return "object of " + schemaText(t.Elem())
	case reflect.Struct:
		return "object"
	case reflect.String:
		return "text"
	case reflect.Bool:
		return "true or false"
	case reflect.Interface:
		return "any"
	default:
		return "number"
	}
}
