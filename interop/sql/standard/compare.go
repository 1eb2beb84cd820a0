package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// comparison counts how two servers answer the same queries.
type comparison struct {
	klamm, postgres *pgconn.PgConn
	maxShown        int

	queries, different, rows, errors int
}

// answer is the result of a query. A cell is a float64 for a number with a fraction, and otherwise its bytes as a
// string.
type answer struct {
	columns []string
	oids    []uint32
	rows    [][]any
	err     error
}

func (c *comparison) compare(q query, format int16) {
	got, want := ask(c.klamm, q, format), ask(c.postgres, q, format)

	c.queries++
	c.rows += len(want.rows)
	if want.err != nil {
		c.errors++
	}

	difference := differenceOf(got, want, q.mayFail)
	if difference == "" {
		return
	}

	c.different++
	if c.different <= c.maxShown {
		fmt.Printf("%s;\n  %.600s\n", q.sql, difference)
	}
}

func ask(on *pgconn.PgConn, q query, format int16) (a answer) {
	reader := on.ExecParams(context.Background(), q.sql, nil, nil, nil, []int16{format})
	for _, field := range reader.FieldDescriptions() {
		oid := field.DataTypeOID
		if oid == pgtype.VarcharOID {
			oid = pgtype.TextOID
		}

		a.oids = append(a.oids, oid)
		a.columns = append(a.columns, fmt.Sprint(field.Name, ":", oid))
	}

	codecs := pgtype.NewMap()
	for reader.NextRow() {
		var row []any
		for i, data := range reader.Values() {
			row = append(row, cellOf(codecs, a.oids[i], format, data))
		}
		a.rows = append(a.rows, row)
	}
	_, a.err = reader.Close()

	if !q.ordered {
		slices.SortFunc(a.rows, func(x, y []any) int { return strings.Compare(sortKey(x), sortKey(y)) })
	}
	return a
}

func cellOf(codecs *pgtype.Map, oid uint32, format int16, data []byte) any {
	switch {
	case data == nil:
		return nil
	case oid != pgtype.NumericOID && oid != pgtype.Float8OID:
		return string(bytes.Clone(data))
	}

	var f float64
	check(codecs.Scan(oid, format, data, &f))
	return f + 0 // which turns -0 into 0
}

func sortKey(row []any) string {
	var key strings.Builder
	for _, cell := range row {
		if f, isNumber := cell.(float64); isNumber {
			cell = float32(f)
		}
		fmt.Fprintf(&key, "%#v,", cell)
	}

	return key.String()
}

// differenceOf returns "" if two answers agree.
func differenceOf(got, want answer, mayFail bool) string {
	switch {
	case got.err != nil || want.err != nil:
		if mayFail && got.err != nil && want.err != nil && sameError(got.err, want.err) {
			return ""
		}
		return fmt.Sprintf("Klamm: %v; Postgres: %v", got.err, want.err)
	case !slices.Equal(got.columns, want.columns):
		return fmt.Sprintf("Klamm has the columns %v, and Postgres %v", got.columns, want.columns)
	case len(got.rows) != len(want.rows):
		return fmt.Sprintf("Klamm has %d rows, and Postgres %d", len(got.rows), len(want.rows))
	}

	for i, row := range got.rows {
		for j := range row {
			if !sameCell(row[j], want.rows[i][j], got.oids[j]) {
				return fmt.Sprintf("row %d, column %d: Klamm has %#v, and Postgres %#v",
					i+1, j+1, row[j], want.rows[i][j])
			}
		}
	}
	return ""
}

// sameError reports whether both servers have refused a query with the same code.
func sameError(ours, theirs error) bool {
	got, isRefusal := errors.AsType[*pgconn.PgError](ours)
	want, isTheirRefusal := errors.AsType[*pgconn.PgError](theirs)

	return isRefusal && isTheirRefusal && got.Code == want.Code
}

// sameCell allows a DOUBLE the rounding errors of another order of additions. A NUMERIC has to agree in 15 digits.
func sameCell(got, want any, oid uint32) bool {
	x, isNumber := got.(float64)
	y, bothAre := want.(float64)

	switch {
	case got == want:
		return true
	case !isNumber || !bothAre:
		return false
	case oid == pgtype.NumericOID:
		return math.Abs(x-y) <= 1e-15*math.Abs(y)
	}
	return math.Abs(x-y) <= 1e-9*max(1, math.Abs(y)) || math.IsNaN(x) && math.IsNaN(y)
}
