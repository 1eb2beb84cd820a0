package jdbc

import (
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/connect"
)

// ties counts the copied rows that have the position's time. SQLite does not show its open transaction, but it has only
// one writer at a time. So a row that commits late has that time too, and the count reveals it.
type ties struct {
	time  time.Time
	count int64
	// isKnown is false until the first count. A row may have the zero time.
	isKnown bool
}

func (t *ties) add(at time.Time) {
	if !at.Equal(t.time) {
		*t = ties{time: at, isKnown: true}
	}
	t.count++
}

// checkTies stops the task if rows have appeared at the position after it was stored.
func (p *poller) checkTies(ctx context.Context) error {
	ignores := p.config.String(keyTransactions) == "ignore"
	if p.time == "" || !p.position.hasTime || p.db.TransactionLists() != nil || ignores {
		return nil
	}

	s := &selection{poller: p}
	s.add(p.time + " = " + s.bindTime(p.position))
	s.compare("<=", p.position)

	now := ties{time: p.position.time, isKnown: true}
	if err := p.db.QueryRowContext(ctx, s.statement([]string{"count(*)"}), s.args...).Scan(&now.count); err != nil {
		return p.db.Wrap("read "+p.name, err)
	}

	if p.ties.isKnown && now.time.Equal(p.ties.time) && now.count > p.ties.count {
		err := p.env.Lose(connect.Loss{
			Position: fmt.Sprintf("%s at %s", p.name, now.time.Format(time.RFC3339Nano)),
			Cause:    "rows were missed, because they were committed after others with the same time had been copied",
			Remedy:   "update them, and set timestamp.delay.interval.ms to the length of the longest transaction",
		})
		if err != nil {
			return err
		}

		p.env.Warn("rows were missed, as an operator has accepted",
			"event", "connect_rows_missed", "source", p.name, "timestamp", now.time, "count", now.count-p.ties.count)
	}
	p.ties = now
	return nil
}
