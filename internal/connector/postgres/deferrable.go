package postgres

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/klamm/klamm/internal/connector/debezium"
)

// maxArrivals bounds the memory for a transaction. After so many keys, each one counts as shared.
const maxArrivals = 1 << 16

// arrivals has the deferrable keys that rows have received in the current transaction. Until the commit, two rows can share such a
// key, as in UPDATE t SET id = id + 1. When one of them leaves it, its delete would remove the other row from the targets.
type arrivals struct {
	keys map[uint64]bool
	// unknown is set if some are missing, because there are too many or an earlier task has written them.
	unknown bool
	seed    maphash.Seed
}

func (a *arrivals) add(t *table, row tuple) {
	if a.keys == nil {
		a.keys = map[uint64]bool{}
		a.seed = maphash.MakeSeed()
	}

	a.unknown = a.unknown || len(a.keys) == maxArrivals
	if !a.unknown {
		a.keys[a.hash(t, row)] = true
	}
}

func (a *arrivals) mayHave(t *table, row tuple) bool {
	return a.unknown || a.keys != nil && a.keys[a.hash(t, row)]
}

func (a *arrivals) hash(t *table, row tuple) uint64 {
	var hash maphash.Hash
	hash.SetSeed(a.seed)
	maphash.WriteComparable(&hash, t.oid)
	for _, i := range t.key {
		maphash.WriteComparable(&hash, row[i].text)
	}
	return hash.Sum64()
}

// isDeferrable reports whether columns are unique only at the end of a statement or a transaction.
func isDeferrable(ctx context.Context, conn *pgx.Conn, table uint32, columns []string) (deferrable bool, err error) {
	err = conn.QueryRow(ctx, `
		SELECT coalesce(NOT bool_or(indimmediate), false) FROM pg_index
		WHERE indrelid = $1 AND indisunique AND indpred IS NULL AND (indkey::int2[])[0:indnkeyatts - 1]
			<@ ARRAY(SELECT attnum FROM pg_attribute WHERE attrelid = $1 AND attname = ANY ($2))`, table, columns).Scan(&deferrable)
	return deferrable, wrap("read the keys of a table", err)
}

// followKey follows the records of a change to a table with a deferrable key. If the old row has left a key that another row may
// have, it writes that row again. The log cannot tell equal rows apart, so the row comes from the table. If it has changed since,
// the log has that change too.
func (d *decoder) followKey(ctx context.Context, b *debezium.Batch, t *table, before, after tuple) error {
	if before != nil && after != nil && !t.changesKey(before, after) {
		return nil
	}

	shared := before != nil && d.arrivals.mayHave(t, before)
	if after != nil {
		d.arrivals.add(t, after)
	}
	if !shared || slices.ContainsFunc(t.key, func(i int) bool { return before[i].null }) {
		return nil
	}

	var conditions []string
	var parameters [][]byte
	for _, i := range t.key {
		parameters = append(parameters, []byte(before[i].text))
		conditions = append(conditions, fmt.Sprintf("%s = $%d", quote(t.columns[i].Name), len(parameters)))
	}

	row, err := d.selectRow(ctx, t, t.selectList(quote(t.name.Table)), conditions, parameters)
	if _, unreadable := errors.AsType[unreadableError](err); unreadable {
		d.incremental.Request(t.name, "")
		return nil
	}
	if err != nil || row == nil {
		return err
	}

	for _, c := range row {
		b.Bytes += len(c.text)
	}
	return t.append(b, debezium.Create, nil, row, d.source(t))
}
