package pgwire

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

var (
	copyOptions = lazyRegexp(`^( ?(WITH|\(|\)|,|FORMAT|TEXT|CSV|BINARY|"binary"|HEADER( TRUE| ON)?))*$`)
	copyEscapes = strings.NewReplacer(`\`, `\\`, "\t", `\t`, "\n", `\n`, "\r", `\r`)
)

// copyFormat is the options of COPY.
type copyFormat struct{ csv, header, binary bool }

// The binary format begins with a signature, no flags and no extension, and ends with a row of -1 values.
const (
	binaryCopyHeader  = "PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00"
	binaryCopyTrailer = "\xff\xff"
)

func (c *conn) prepareCopy(ctx context.Context, sql syntax.Text, tokens []syntax.Token) (inner *statement, err error) {
	to := len(tokens) - 2
	for to > 1 && (tokens[to].Word != "TO" || tokens[to+1].Word != "STDOUT") {
		to--
	}
	switch {
	case to < 2 || !copyOptions().MatchString(wordsOf(tokens[to+2:])):
		return nil, sqlstate.FeatureNotSupported.Errorf(
			"the only form of COPY is COPY (query) TO STDOUT [WITH (FORMAT csv, HEADER)]; INSERT writes rows")
	case tokens[1].Word == "(" && tokens[to-1].Word == ")":
		inner, err = c.prepareInner(ctx, sql, tokens[1].Offset+1, tokens[to-1].Offset)
	default:
		inner, err = c.prepare(ctx, syntax.Text{SQL: "SELECT * FROM " + sql.SQL[tokens[1].Offset:tokens[to].Offset], Pos: sql.Pos})
	}
	if err != nil {
		return nil, err
	}
	format := copyFormat{csv: indexOf(tokens[to:], "CSV") >= 0, header: indexOf(tokens[to:], "HEADER") >= 0}
	format.binary = slices.ContainsFunc(tokens[to:], func(t syntax.Token) bool { return nameOf(t) == "binary" })
	if format.binary && (format.csv || format.header) {
		return nil, sqlstate.SyntaxError.Errorf("the binary format of COPY has neither CSV nor HEADER; remove them")
	}

	return c.around(inner, func(ctx context.Context, p *portal) (string, error) {
		defer p.close()
		if format.binary {
			return c.copyOutBinary(ctx, p.cursor)
		}
		return c.copyOut(ctx, p.cursor, format)
	}), nil
}

func (c *conn) copyOut(ctx context.Context, from *cursor, format copyFormat) (tag string, err error) {
	c.send(&pgproto3.CopyOutResponse{ColumnFormatCodes: make([]uint16, len(from.columns))})
	if format.header {
		var names [][]byte
		for _, column := range from.columns {
			names = append(names, []byte(column.Name))
		}
		c.send(format.line(names))
	}
	var buffers [][]byte
	count, _, err := c.sendRows(ctx, from, 0, func(row types.Row) (pgproto3.BackendMessage, error) {
		values, err := c.codec.encodeRow(buffers, row, from.columns, nil)
		buffers = reusable(values)
		return format.line(values), err
	})
	if err != nil {
		return "", err
	}
	c.send(&pgproto3.CopyDone{})
	return fmt.Sprint("COPY ", count), nil
}

func (c *conn) copyOutBinary(ctx context.Context, from *cursor) (tag string, err error) {
	codes := slices.Repeat([]uint16{pgtype.BinaryFormatCode}, len(from.columns))
	c.send(&pgproto3.CopyOutResponse{OverallFormat: pgtype.BinaryFormatCode, ColumnFormatCodes: codes})

	// Clients expect the header in one message with what follows it.
	pending := []byte(binaryCopyHeader)
	var buffers [][]byte
	count, _, err := c.sendRows(ctx, from, 0, func(row types.Row) (pgproto3.BackendMessage, error) {
		values, err := c.codec.encodeRow(buffers, row, from.columns, formats{pgtype.BinaryFormatCode})
		buffers = reusable(values)

		data := appendBinaryRow(pending, values)
		pending = nil
		return &pgproto3.CopyData{Data: data}, err
	})
	if err != nil {
		return "", err
	}

	c.send(&pgproto3.CopyData{Data: append(pending, binaryCopyTrailer...)})
	c.send(&pgproto3.CopyDone{})
	return fmt.Sprint("COPY ", count), nil
}

func appendBinaryRow(data []byte, values [][]byte) []byte {
	const nullLength = math.MaxUint32

	data = binary.BigEndian.AppendUint16(data, uint16(len(values)))
	for _, value := range values {
		length := uint32(len(value))
		if value == nil {
			length = nullLength
		}
		data = append(binary.BigEndian.AppendUint32(data, length), value...)
	}

	return data
}

func (f copyFormat) line(values [][]byte) *pgproto3.CopyData {
	cells, separator := make([]string, len(values)), "\t"
	if f.csv {
		separator = ","
	}
	for i, value := range values {
		switch cell := string(value); {
		case !f.csv && value == nil:
			cells[i] = `\N`
		case !f.csv:
			cells[i] = copyEscapes.Replace(cell)
		case value != nil && (cell == "" || cell == `\.` || strings.ContainsAny(cell, ",\"\r\n")): // an empty cell without quotes is NULL
			cells[i] = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
		default:
			cells[i] = cell
		}
	}
	return &pgproto3.CopyData{Data: []byte(strings.Join(cells, separator) + "\n")}
}
