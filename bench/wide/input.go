package main

import (
	"bufio"
	"encoding/csv"
	"fmt"
	"iter"
	"os"
	"path/filepath"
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
}

func newInput(shape string, records int) *input {
	return &input{
		shape:    shape,
		records:  records,
		name:     fmt.Sprint(shape, "_", records),
		columns:  newGenerator(shape, records, *seed).columns,
		fixtures: map[string]string{},
		digests:  map[string]digest{},
	}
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
	case "lines", "one":
		for value := range in.all() {
			fmt.Fprintf(w, "%s\n", value)
			if name == "one" {
				break
			}
		}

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

// fixture returns the path or the name of a form of the input, which it makes on first use.
func (t *trial) fixture(name string) string {
	if made, ok := t.fixtures[name]; ok {
		return made
	}

	made := t.input.name + "_" + strings.ToLower(name)
	switch name {
	case "topic":
		t.createTopic(made)
		t.run(`klamm produce --file $keyed -f %k\t%v\n`, made)

	case "customers":
		t.createTopic(made)
		t.run("klamm produce --file $customerLines", made)

	case "avro":
		t.createTopic(made)
		t.run("klamm schema create", made+"-value", "$avroSchema")
		t.run(`klamm produce --file $keyed -f %k\t%v\n --encode`, made)

	case "export":
		made = filepath.Join(t.dir, made)
		t.run("klamm topic export $topic --file", made)

	case "binaryExport":
		made = filepath.Join(t.dir, made)
		t.run("klamm topic export $topic --binary --file", made)

	case "table":
		t.createTable(made, primaryKey)
		t.copyInto(made)

	default:
		made = filepath.Join(t.dir, made)
		t.createFile(made, name)
	}

	t.fixtures[name] = made
	return made
}

func (t *trial) createFile(path, name string) {
	file, err := os.Create(path)
	t.must(err)
	defer file.Close()

	w := bufio.NewWriterSize(file, 1<<20)
	if !t.writeFile(w, name) {
		panic("wide: there is no fixture " + name)
	}
	t.must(w.Flush())
	t.must(file.Sync()) // or the kernel would write it during a measurement
}

// An expectation returns the digest that a result must have.
type expectation func(t *trial) digest

var (
	sameLines   = fileDigest("lines", asLines)
	sameKeyed   = fileDigest("keyed", asLines)
	sameFields  = fileDigest("csv", asCSV)
	sameScalars = fileDigest("scalarCSV", asCSV)
	firstLine   = fileDigest("one", asLines)
)

func fileDigest(fixture string, f format) expectation {
	return func(t *trial) digest {
		if _, ok := t.digests[fixture]; !ok {
			t.digests[fixture] = t.digest(f, t.readFile(t.fixture(fixture)))
		}
		return t.digests[fixture]
	}
}
