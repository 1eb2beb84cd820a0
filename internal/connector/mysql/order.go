package mysql

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// order is the order in which a snapshot reads a table: by its key if the server can compare the key's values in the log, and
// otherwise by a hash of the row.
type order struct {
	table   debezium.TableName
	columns []attribute
	hashed  bool
	// ambiguous is set if no index keeps the columns unique.
	ambiguous bool
	// after is the place of the last row that an earlier task has copied, or nil.
	after [][]byte
}

// newOrder chooses an order, or continues the one in from.
func newOrder(table debezium.TableName, d *description, from *cursor) (*order, error) {
	o := &order{table: table}
	if from != nil {
		o.hashed, o.after = from.Hashed, from.After
		for _, c := range from.Columns {
			i := d.find(c.Name)
			if i < 0 || d.columns[i].orderColumn() != c {
				return nil, o.errLostColumn(c.Name)
			}
			o.columns = append(o.columns, d.columns[i])
		}
		return o, nil
	}
	for _, name := range d.key {
		o.columns = append(o.columns, d.columns[d.find(name)])
	}
	if o.hashed = o.columns == nil || d.partial || slices.ContainsFunc(o.columns, attribute.isUnordered); o.hashed {
		o.columns = slices.DeleteFunc(slices.Clone(d.columns), attribute.isUnhashable)
	}
	return o, nil
}

func (o *order) errLostColumn(name string) error {
	return fmt.Errorf("the interrupted snapshot of %s cannot continue, because the column %q has changed; %s", o.table, name, startAgain)
}

func (a attribute) orderColumn() orderColumn {
	return orderColumn{Name: a.Name, Type: strings.TrimSpace(a.spelled + " " + a.collation)}
}

func (a attribute) isExactNumber() bool {
	return slices.Contains([]binlog.Type{
		binlog.TinyInt, binlog.SmallInt, binlog.MediumInt, binlog.Int, binlog.BigInt, binlog.Decimal, binlog.Year,
	}, a.Type)
}

// isUnordered reports whether literals would compare differently from the column's values.
func (a attribute) isUnordered() bool {
	ordered := []string{"char", "varchar", "binary", "varbinary", "date", "datetime", "timestamp", "uuid", "inet4", "inet6"}
	return a.Nullable || a.isPaddedInIndex() || !a.isExactNumber() && !slices.Contains(ordered, a.declared)
}

// isPaddedInIndex reports whether an index sorts the column with the spaces that fill it, although comparisons leave them
// out. Only MariaDB has "nopad" in the names of collations; MySQL's indexes agree with its NO PAD ones.
func (a attribute) isPaddedInIndex() bool {
	return a.declared == "char" && (strings.Contains(a.collation, "_nopad_") || a.collation == "cp1250_czech_cs")
}

// isUnhashable reports whether the column's cells in the log may differ from the bytes that the server would hash.
func (a attribute) isUnhashable() bool {
	return a.generated || slices.Contains([]binlog.Type{0, binlog.Float, binlog.Double, binlog.JSON}, a.Type)
}

// selected returns the expression that gives a column's cells as the log has them.
func (a attribute) selected() string {
	name := "t." + quote(a.Name)
	switch {
	case a.isExactNumber(): // without ZEROFILL
		return name + " + 0"
	case a.Type == binlog.Float, a.Type == binlog.Double: // with all digits
		return name + " + 0e0"
	case a.declared == "inet4":
		return "CAST(" + name + " AS BINARY(4))"
	case a.declared == "uuid", a.declared == "inet6":
		return "CAST(" + name + " AS BINARY(16))"
	}
	return name
}

// literal returns an expression for a cell. The cell may come from an offset, so only digits reach the statement as they are.
func (a attribute) literal(cell []byte) string {
	switch {
	case a.isExactNumber() && isNumber(cell):
		return string(cell)
	case a.declared == "uuid", strings.HasPrefix(a.declared, "inet"):
		return fmt.Sprintf("CAST(x'%x' AS %s)", cell, a.declared)
	case a.collation != "":
		return fmt.Sprintf("CONVERT(x'%x' USING %s) COLLATE %s", cell, quote(a.charset), quote(a.collation))
	case a.Type == binlog.Char, a.Type == binlog.VarChar:
		return fmt.Sprintf("_binary x'%x'", cell)
	}
	return fmt.Sprintf("_utf8mb4 x'%x'", cell)
}

func isNumber(text []byte) bool {
	digits := bytes.Replace(bytes.TrimPrefix(text, []byte("-")), []byte("."), nil, 1)
	return len(digits) > 0 && len(bytes.Trim(digits, "0123456789")) == 0
}

// follows returns the condition that values come after o.after. The servers use no index to compare whole rows.
func (o *order) follows(values []string) string {
	if o.hashed {
		return fmt.Sprintf("%s > x'%x'", values[0], o.after[0])
	}
	condition := "FALSE"
	for i, a := range slices.Backward(o.columns) {
		condition = fmt.Sprintf("(%[1]s > %[2]s OR %[1]s = %[2]s AND %[3]s)", values[i], a.literal(o.after[i]), condition)
	}
	return condition
}

// place returns the expressions that say where a row is in the order.
func (o *order) place() (values []string) {
	for _, a := range o.columns {
		values = append(values, a.selected())
	}
	if !o.hashed {
		return values
	}

	hashes := "''"
	for _, value := range values {
		hashes += ", IFNULL(SHA2(CAST(" + value + " AS BINARY), 256), '-')"
	}
	return []string{"UNHEX(SHA2(CONCAT(" + hashes + "), 256))"}
}

// sortKeys returns the expressions to sort by.
func (o *order) sortKeys() (columns []string) {
	if o.hashed {
		return o.place()
	}

	for _, a := range o.columns {
		columns = append(columns, "t."+quote(a.Name))
	}
	return columns
}

// query returns the statement that reads the remaining rows that meet the conditions, each followed by its place.
func (o *order) query(selected []string, conditions ...string) string {
	if o.after != nil {
		conditions = append(conditions, o.follows(o.sortKeys()))
	}

	statement := "SELECT " + strings.Join(append(selected, o.place()...), ", ") + " FROM " + quoteTable(o.table) + " t"
	if conditions != nil {
		statement += " WHERE " + strings.Join(conditions, " AND ")
	}
	return statement + " ORDER BY " + strings.Join(o.sortKeys(), ", ")
}

// cursor returns the cursor after the row at a place.
func (o *order) cursor(place [][]byte) *cursor {
	c := &cursor{Database: o.table.Schema, Table: o.table.Table, Hashed: o.hashed, After: place}
	for _, a := range o.columns {
		c.Columns = append(c.Columns, a.orderColumn())
	}
	return c
}

// copied reports whether a row from the log belongs to the part of the table that an earlier task has copied. Only the server
// knows the collations of a key.
func (o *order) copied(ctx context.Context, q querier, t *table, row [][]byte) (bool, error) {
	var values []string
	hash := sha256.New()
	for _, a := range o.columns {
		switch i := t.find(a.Name); {
		case i < 0:
			return false, o.errLostColumn(a.Name)
		case !o.hashed:
			values = append(values, a.literal(row[i]))
		case row[i] == nil:
			fmt.Fprint(hash, "-")
		default:
			fmt.Fprintf(hash, "%x", sha256.Sum256(row[i]))
		}
	}
	if o.hashed {
		return bytes.Compare(hash.Sum(nil), o.after[0]) <= 0, nil
	}
	rows, err := query(ctx, q, "the place of a changed row of "+o.table.String(), "SELECT "+o.follows(values))
	return err == nil && rows[0][0] == "0", err
}
