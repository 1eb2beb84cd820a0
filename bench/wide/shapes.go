package main

import (
	"encoding/json/jsontext"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// kind is the type of a column, as Avro names it.
type kind string

const (
	long    kind = "long"
	double  kind = "double"
	boolean kind = "boolean"
	text    kind = "string"
	record  kind = "record"
	array   kind = "array"
)

// column describes a field of the generated records.
type column struct {
	name string
	kind kind
	// isOptional makes a fifth of the values null.
	isOptional bool
	// value returns a scalar as text, without quotes.
	value func(g *generator) string
	// fields has a record's fields, or an array's one element.
	fields []column
}

// shapeNames lists what newGenerator accepts. Each shape begins with id, customer, region, quantity and amount, so that
// one query fits them all. The id is unique, and the customer is the record's key.
var shapeNames = []string{"orders", "wide", "nested", "text", "skewed"}

var (
	regions = strings.Fields("north south east west central islands overseas online")
	words   = strings.Fields("parcel left at the door invoice follows by mail fragile keep dry second attempt gift wrapped")
	// awkwardWords need quotes or escapes in CSV and JSON, or are not ASCII.
	awkwardWords = []string{
		`"urgent"`, "a,b", "line\nbreak", "tab\there", `C:\temp`, "O'Brien", "Größe", "naïve", "доставка", "配達済み", "📦", "<b>&",
	}
)

// generator makes the records of one shape. The same seed gives the same records.
type generator struct {
	columns   []column
	customers int
	random    *rand.Rand
	// id is the next record's id.
	id int
}

func newGenerator(shape string, records int, seed uint64) *generator {
	g := &generator{customers: max(records/10, 1), random: rand.New(rand.NewPCG(seed, 0))}

	customer := func(*generator) int { return g.random.IntN(g.customers) }
	region := oneOf(regions)
	if shape == "skewed" {
		keys := rand.NewZipf(g.random, 1.3, 1, uint64(g.customers-1))
		customer = func(*generator) int { return int(keys.Uint64()) }
		region = oneOf(append(slices.Repeat(regions[:1], 60), regions...))
	}

	g.columns = []column{
		{name: "id", kind: long, value: func(g *generator) string { return strconv.Itoa(g.id) }},
		{name: "customer", kind: text, value: func(g *generator) string { return customerName(customer(g)) }},
		{name: "region", kind: text, value: region},
		{name: "quantity", kind: long, value: integer(20)},
		{name: "amount", kind: double, value: price},
	}
	g.columns = append(g.columns, g.otherColumns(shape)...)

	return g
}

func (g *generator) otherColumns(shape string) []column {
	switch shape {
	case "wide":
		choices := []column{
			{kind: long, value: integer(1000)},
			{kind: long, value: integer(1 << 40), isOptional: true},
			{kind: double, value: price},
			{kind: boolean, value: truth},
			{kind: text, value: oneOf(words)},
			{kind: text, value: token, isOptional: true},
		}

		columns := make([]column, 55)
		for i := range columns {
			columns[i] = choices[g.random.IntN(len(choices))]
			columns[i].name = fmt.Sprint("field_", i)
		}
		return columns

	case "nested":
		position := []column{{name: "lat", kind: double, value: price}, {name: "lon", kind: double, value: price}}
		address := []column{
			{name: "street", kind: text, value: sentence(3, words)},
			{name: "zip", kind: long, value: integer(99999)},
			{name: "position", kind: record, fields: position},
		}
		item := []column{{name: "sku", kind: text, value: token}, {name: "price", kind: double, value: price}}

		return []column{
			{name: "address", kind: record, fields: address},
			{name: "items", kind: array, fields: []column{{name: "item", kind: record, fields: item}}},
			{name: "tags", kind: array, fields: []column{{name: "tag", kind: text, value: oneOf(words)}}},
		}

	case "text":
		return []column{
			{name: "title", kind: text, value: sentence(6, awkwardWords), isOptional: true},
			{name: "body", kind: text, value: sentence(120, slices.Concat(words, awkwardWords))},
		}

	default:
		return []column{
			{name: "paid", kind: boolean, value: truth},
			{name: "placed", kind: long, value: func(g *generator) string { return strconv.Itoa(1_770_000_000_000 + 7*g.id) }},
			{name: "sku", kind: text, value: token},
		}
	}
}

// next returns the next record as JSON, and as a cell for each column. A null is an empty cell, and nested values are JSON.
func (g *generator) next() (value []byte, cells []string) {
	value = append(make([]byte, 0, 32*len(g.columns)), '{')
	cells = make([]string, len(g.columns))

	for i, c := range g.columns {
		value, cells[i] = g.appendValue(appendName(value, c.name), c)
		value = append(value, ',')
	}
	value[len(value)-1] = '}'

	g.id++
	return value, cells
}

func (g *generator) appendValue(b []byte, c column) (_ []byte, cell string) {
	start := len(b)

	switch {
	case c.isOptional && g.random.IntN(5) == 0:
		return append(b, "null"...), ""

	case c.kind == text:
		cell = c.value(g)
		b, _ = jsontext.AppendQuote(b, cell) // it is valid UTF-8
		return b, cell

	case c.kind == record:
		b = append(b, '{')
		for _, field := range c.fields {
			b, _ = g.appendValue(appendName(b, field.name), field)
			b = append(b, ',')
		}
		b[len(b)-1] = '}'

	case c.kind == array:
		b = append(b, '[')
		for range 1 + g.random.IntN(4) {
			b, _ = g.appendValue(b, c.fields[0])
			b = append(b, ',')
		}
		b[len(b)-1] = ']'

	default:
		cell = c.value(g)
		return append(b, cell...), cell
	}

	return b, string(b[start:])
}

func appendName(b []byte, name string) []byte {
	return append(append(append(b, '"'), name...), `":`...)
}

func customerName(n int) string { return "c-" + strconv.Itoa(n) }

func integer(limit int) func(*generator) string {
	return func(g *generator) string { return strconv.Itoa(1 + g.random.IntN(limit)) }
}

func oneOf(choices []string) func(*generator) string {
	return func(g *generator) string { return choices[g.random.IntN(len(choices))] }
}

func sentence(maxWords int, choices []string) func(*generator) string {
	return func(g *generator) string {
		parts := make([]string, 1+g.random.IntN(maxWords))
		for i := range parts {
			parts[i] = choices[g.random.IntN(len(choices))]
		}
		return strings.Join(parts, " ")
	}
}

func price(g *generator) string {
	return strconv.FormatFloat(float64(1+g.random.IntN(50_000))/100, 'f', 2, 64)
}

func truth(g *generator) string { return strconv.FormatBool(g.random.IntN(3) > 0) }

func token(g *generator) string { return "s" + strconv.FormatUint(g.random.Uint64N(1<<36), 36) }
