package jdbc

import (
	"context"
	"time"
)

// ties counts the copied rows that have the position's time. SQLite does not show its open transaction, but it has only
// one writer at a time. So a row that commits late has that time too, and the count reveals it.
type ties struct {
	time  time.Time
	count int64
}

func (t *ties) add(at time.Time) {
	if !at.Equal(t.time) {
		*t = ties{time: at}
	}
	t.count++
}

// checkTies warns if rows have appeared at the position after it was stored.
func (p *poller) checkTies(ctx context.Context) error {
	ignores := p.config.String(keyTransactions) == "ignore"
	if p.time == "" || !p.position.hasTime || p.db.TransactionLists() != nil || ignores {
		return nil
	}

	s := &selection{poller: p}
	s.add(p.time + " = " + s.bindTime(p.position))
	s.compare("<=", p.position)

	now := ties{time: p.position.time}
	if err := p.db.QueryRowContext(ctx, s.statement([]string{"count(*)"}), s.args...).Scan(&now.count); err != nil {
		return p.db.Wrap("read "+p.name, err)
	}

	if now.time.Equal(p.ties.time) && now.count > p.ties.count {
		p.env.Warn("rows were missed, because they were committed after others with the same time had been copied; "+
			"update them, and set timestamp.delay.interval.ms to the length of the longest transaction",
			"event", "connect_rows_missed", "source", p.name, "timestamp", now.time, "count", now.count-p.ties.count)
	}
	p.ties = now
	return nil
}
