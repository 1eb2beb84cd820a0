package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/klamm/klamm/internal/connector/debezium"
)

// namedColumn is a column with its present names.
type namedColumn struct {
	OID                   uint32
	Number                int16
	Schema, Table, Column string
}

func (c namedColumn) table() debezium.TableName {
	return debezium.TableName{Schema: c.Schema, Table: c.Table}
}

// readColumns returns a table's columns. If the OID is 0, it returns the columns of every table.
func readColumns(ctx context.Context, conn *pgx.Conn, table uint32) ([]namedColumn, error) {
	condition := "c.oid = $1"
	if table == 0 {
		condition = "c.oid > $1 AND n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'"
	}

	return query[namedColumn](ctx, conn, "the names of the columns", `
		SELECT c.oid, a.attnum, n.nspname, c.relname, a.attname
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_attribute a ON a.attrelid = c.oid
		WHERE c.relkind IN ('r', 'p') AND a.attnum > 0 AND NOT a.attisdropped AND `+condition+` ORDER BY 1, 2`, table)
}

// followColumns is readColumns that fails if a hidden column has got a name that is not. It reads nothing unless the user hides
// columns. Call it before events are made from the catalog's names.
func (s *server) followColumns(ctx context.Context, conn *pgx.Conn, table uint32) ([]namedColumn, error) {
	if !s.events.HidesColumns() {
		return nil, nil
	}

	columns, err := readColumns(ctx, conn, table)
	if err != nil {
		return nil, err
	}

	for _, c := range columns {
		if err := s.events.FollowColumn(debezium.ColumnID{Table: c.OID, Number: c.Number}, c.table(), c.Column); err != nil {
			return nil, err
		}
	}
	return columns, nil
}

// withhold marks the attributes of a table from the log that may be hidden columns under other names.
func (s *server) withhold(ctx context.Context, oid uint32, name debezium.TableName, attributes []attribute) error {
	columns, err := s.followColumns(ctx, s.conn, oid)
	if err != nil || len(columns) == 0 {
		return err
	}

	logged, present := debezium.TableVersion{Name: name}, debezium.TableVersion{Name: columns[0].table()}
	for _, a := range attributes {
		logged.Columns = append(logged.Columns, a.Name)
	}
	for _, c := range columns {
		present.Columns = append(present.Columns, c.Column)
	}

	for _, column := range s.events.Withheld(logged, present, oid) {
		attributes[findAttribute(attributes, column)].withheld = true
	}
	return nil
}

// namesChecksum changes with the name of any table or column.
func (c *coverage) namesChecksum() (sum uint32) {
	for _, m := range c.tables {
		sum += checksum(m.Schema, m.Table, fmt.Sprint(m.OID, m.Parent, m.Pairs))
	}
	return sum
}

// refuseLeaks fails unless the exclusions and masks hide what they are meant to.
func (c *coverage) refuseLeaks(ctx context.Context) error {
	columns, err := c.followColumns(ctx, c.conn, 0)
	if err != nil {
		return err
	}
	c.events.ForgetTables(func(oid uint32) bool { return c.byOID[oid] != nil })

	if err := c.refuseLeakingPartitions(columns); err != nil {
		return err
	}

	return c.events.RefuseUnmatched(func(kind string) ([]string, error) { return c.namesInLog(ctx, kind, columns) })
}

// refuseLeakingPartitions looks for a column that is hidden only where the log does not name it: in the root of partitions that
// have topics of their own, or the other way round.
func (c *coverage) refuseLeakingPartitions(columns []namedColumn) error {
	for _, column := range columns {
		m := c.byOID[column.OID]
		if m == nil {
			continue
		}

		for _, ancestor := range c.ancestry(m)[1:] {
			hiding, published := ancestor, m
			if c.publication.ViaRoot {
				hiding, published = m, ancestor
			}
			if !c.hasTopic(published) {
				continue
			}

			hidden := hiding.name().String() + "." + column.Column
			if err := c.events.RefuseExposure(hidden, "is published as", published.name(), column.Column); err != nil {
				return err
			}
		}
	}
	return nil
}

// namesInLog returns the whole names of a kind by which the log can name changes.
func (c *coverage) namesInLog(ctx context.Context, kind string, columns []namedColumn) (names []string, err error) {
	isNamed := func(m *member) bool {
		return m != nil && (c.publication.ViaRoot && m.Parent == 0 || !c.publication.ViaRoot && !m.Partitioned)
	}

	switch kind {
	case debezium.TableNames:
		for _, m := range c.tables {
			if isNamed(m) {
				names = append(names, m.name().String())
			}
		}
	case debezium.ColumnNames:
		for _, column := range columns {
			if isNamed(c.byOID[column.OID]) {
				names = append(names, column.table().String()+"."+column.Column)
			}
		}
	default:
		err = wrap("read the schemas", c.conn.QueryRow(ctx, "SELECT array_agg(nspname::text) FROM pg_namespace").Scan(&names))
	}
	return names, err
}
