package main

import (
	"bufio"
	"encoding/csv"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
)

// input is one shape at one size. Its files, topics and tables are made when a row first needs them.
type input struct {
	shape   string
	records int
	// name begins the names of its files, topics and tables.
	name    string
	columns []column
	// fixtures and digests cache what has been made and computed, by name.
	fixtures map[string]string
	digests  map[string]digest
	// shorter caches what atMost returns.
	shorter map[int]*input
}

func newInput(shape string, records int) *input {
	return &input{
		shape:    shape,
		records:  records,
		name:     fmt.Sprint(shape, "_", records),
		columns:  newGenerator(shape, records, *seed).columns,
		fixtures: map[string]string{},
		digests:  map[string]digest{},
		shorter:  map[int]*input{},
	}
}

// atMost returns the input, or one of the same shape with fewer records. A limit of 0 is none.
func (in *input) atMost(limit int) *input {
	if limit == 0 || in.records <= limit {
		return in
	}

	if in.shorter[limit] == nil {
		in.shorter[limit] = newInput(in.shape, limit)
	}
	return in.shorter[limit]
}

// all yields each record as JSON and as cells.
func (in *input) all() iter.Seq2[[]byte, []string] {
	return func(yield func([]byte, []string) bool) {
		g := newGenerator(in.shape, in.records, *seed)
		for range in.records {
			if !yield(g.next()) {
				return
			}
		}
	}
}

// scalars returns the columns that a database table can hold. They come before the nested ones.
func (in *input) scalars() []column {
	return slices.DeleteFunc(slices.Clone(in.columns), func(c column) bool { return c.fields != nil })
}

// schema returns the records' type.
func (in *input) schema() column { return column{name: "row", kind: record, fields: in.columns} }

// writeFile writes the input in the form with a name, and reports whether there is such a form.
func (in *input) writeFile(w *bufio.Writer, name string) bool {
	switch name {
	case "lines":
		for value := range in.all() {
			fmt.Fprintf(w, "%s\n", value)
		}

	case "one":
		var last []byte
		for value := range in.all() {
			last = value
		}
		fmt.Fprintf(w, "%s\n", last)

	case "keyed":
		for value, cells := range in.all() {
			fmt.Fprintf(w, "%s\t%s\n", cells[1], value)
		}

	case "array":
		separator := "["
		for value := range in.all() {
			fmt.Fprintf(w, "%s%s\n", separator, value)
			separator = ","
		}
		fmt.Fprintln(w, "]")

	case "csv":
		in.writeCSV(w, in.columns)

	case "scalarCSV":
		in.writeCSV(w, in.scalars())

	case "customerLines":
		for n := range newGenerator(in.shape, in.records, *seed).customers {
			fmt.Fprintf(w, `{"name":%q,"segment":%q}`+"\n", customerName(n), words[n%len(words)])
		}

	case "inserts":
		in.writeInserts(w)

	case "avroSchema":
		fmt.Fprintln(w, avroSchema(in.schema()))

	default:
		return false
	}

	return true
}

// writeCSV leaves errors to the Flush of w, which reports them.
func (in *input) writeCSV(w *bufio.Writer, columns []column) {
	rows := csv.NewWriter(w)
	defer rows.Flush()

	_ = rows.Write(strings.Split(joinColumns(columns, columnName), ","))
	for _, cells := range in.all() {
		_ = rows.Write(cells[:len(columns)])
	}
}

// writeInserts writes statements that insert the scalar columns into the table TARGET, 1,000 rows in each.
func (in *input) writeInserts(w io.Writer) {
	columns, count := in.scalars(), 0

	for _, cells := range in.all() {
		for i, c := range columns {
			switch {
			case cells[i] == "":
				cells[i] = "NULL"
			case c.kind == text:
				cells[i] = "'" + strings.ReplaceAll(cells[i], "'", "''") + "'"
			}
		}

		before, after := "", ","
		if count%1000 == 0 {
			before = "INSERT INTO TARGET VALUES "
		}

		count++
		if count%1000 == 0 || count == in.records {
			after = ";"
		}
		fmt.Fprintf(w, "%s(%s)%s\n", before, strings.Join(cells[:len(columns)], ","), after)
	}
}
