package jdbc

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

const keyTransactions = "klamm.open.transactions"

// After these times, the task's status shows a wait as its progress, and as a warning.
const (
	showWaitAfter = time.Second
	warnWaitAfter = 30 * time.Second
)

// recheckAfter is how often a table with new rows is checked again. A server can become a replica while a task runs.
const recheckAfter = time.Minute

func transactionsKey() connect.Key {
	return connect.Key{
		Name: keyTransactions, Default: "wait", Values: []string{"wait", "warn", "ignore"},
		Doc: "Whether new rows wait for open transactions, which may commit earlier ones. If the source cannot see them all, " +
			"wait fails the task, and warn waits for those that it sees. With ignore, such rows are missed.",
	}
}

// fence holds back the rows up to a position. Only a transaction that was open when the last of them became visible can
// still commit a row among them. Later transactions do not prolong the wait, so a busy server cannot starve the source.
type fence struct {
	last  position
	began time.Time
	// lists are the kinds of transactions that remain to be waited for.
	lists []database.TransactionList
	// open has what remains of the first list since it was read at listed. It is empty before that.
	open   []database.Transaction
	listed time.Time
	warned bool
}

// pause returns when to look again. Most transactions are short.
func (f *fence) pause() time.Duration {
	return min(max(time.Since(f.began)/2, 10*time.Millisecond), time.Second)
}

// keep removes the transactions that are not in a newer list, which was asked for at a time.
func (f *fence) keep(current []database.Transaction, asked time.Time) {
	running := map[string]bool{}
	for _, t := range current {
		running[t.ID] = t.MaxAge == 0 || t.MaxAge >= asked.Sub(f.listed)
	}
	f.open = slices.DeleteFunc(f.open, func(t database.Transaction) bool { return !running[t.ID] })
}

func (p *poller) scope() database.Scope {
	return database.Scope{Table: p.table, From: p.from, ByTime: p.time != ""}
}

// checkTransactions chooses what to wait for, and finds out whether that is enough.
func (p *poller) checkTransactions(ctx context.Context) error {
	if p.time+p.number == "" || p.config.String(keyTransactions) == "ignore" {
		return nil
	}

	if !p.env.DryRun {
		p.lists = append(slices.Clone(p.db.TransactionLists()), p.uncommittedRows)
	}

	p.checked = time.Now()
	return p.tolerate(p.db.CheckTransactions(ctx, p.scope()))
}

// uncommittedRows is a last resort if the server's own lists are not enough.
func (p *poller) uncommittedRows(
	ctx context.Context, db *database.DB, _ database.Scope,
) ([]database.Transaction, error) {
	if len(p.blindSpots) == 0 {
		return nil, nil
	}

	s := p.newRows()
	s.compare("<=", p.fence.last)
	if found, err := db.HasUncommitted(ctx, s.statement([]string{"count(*)"}), s.args); !found {
		return nil, err
	}
	return []database.Transaction{{Name: "of an unknown session"}}, nil
}

// tolerate turns the reason why transactions cannot be seen into a warning, if the user has asked for that.
func (p *poller) tolerate(reason error) error {
	if reason == nil || connect.IsRetriable(reason) {
		return reason
	}

	if p.config.String(keyTransactions) != "warn" {
		return fmt.Errorf("rows could be missed if their transaction commits after a later one: %w; remove the reason, "+
			"or accept that with %s=warn", reason, keyTransactions)
	}

	const maxReasons = 10
	if !p.blindSpots[reason.Error()] && len(p.blindSpots) < maxReasons {
		p.blindSpots[reason.Error()] = true
		p.env.Warn("rows can be missed if their transaction commits after a later one",
			"event", "connect_transactions_hidden", "reason", reason.Error())
	}
	return nil
}

// passFence returns the position up to which the new rows are complete, or nil if there are none or they have to wait.
func (p *poller) passFence(ctx context.Context) (*position, error) {
	p.held = ""
	if p.fence == nil {
		// The last row comes first: a transaction that the lists lack has then ended, or takes later values.
		last, err := p.findLast(ctx)
		if err == nil {
			err = p.checkTies(ctx)
		}
		if last == nil || err != nil {
			return nil, err
		}

		if time.Since(p.checked) >= recheckAfter {
			if err := p.checkTransactions(ctx); err != nil {
				return nil, err
			}
		}
		p.fence = &fence{last: *last, began: time.Now(), lists: p.lists}
	}

	f := p.fence
	for ; len(f.lists) > 0; f.lists = f.lists[1:] {
		asked := time.Now()
		current, err := f.lists[0](ctx, p.db, p.scope())
		if err := p.tolerate(err); err != nil {
			return nil, err
		}

		if len(f.open) == 0 {
			f.open = slices.DeleteFunc(current, p.isAfterFence)
			f.listed = time.Now()
		} else {
			f.keep(current, asked)
		}
		if len(f.open) > 0 {
			p.showWait()
			return nil, nil
		}
	}

	p.fence = nil
	return &f.last, nil
}

// isAfterFence reports whether a transaction has begun too late to give a row one of the times that wait.
func (p *poller) isAfterFence(t database.Transaction) bool {
	if t.NotBefore.IsZero() {
		return false
	}

	earliest := t.NotBefore.Truncate(time.Second)
	if !p.db.IsZoned(p.timeColumn.Type) { // its session may have any time zone
		earliest = earliest.Add(-maxZoneLag).Truncate(p.tick())
	}
	return earliest.After(p.fence.last.time)
}

// maxZoneLag is the most that a clock is behind UTC.
const maxZoneLag = 12 * time.Hour

// tick returns how long the timestamp's column may keep giving rows the same time.
func (p *poller) tick() time.Duration {
	if p.timeColumn.Type == "DATE" && p.number == "" {
		return 24 * time.Hour
	}
	return time.Second
}

func (p *poller) showWait() {
	f := p.fence
	waited := time.Since(f.began)
	if waited >= showWaitAfter {
		p.held = fmt.Sprintf("waiting for an open transaction (%s) before reading %s", f.open[0].Name, p.name)
	}

	if waited >= warnWaitAfter && !f.warned {
		f.warned = true
		p.env.Warn("new rows are waiting for an open transaction, which may commit earlier ones; end it, or set "+
			keyTransactions+"=ignore to risk missing them",
			"event", "connect_transaction_awaited", "source", p.name, "transaction", f.open[0].Name)
	}
}

// findLast returns the position of the last new row whose time cannot come again, or nil.
func (p *poller) findLast(ctx context.Context) (_ *position, err error) {
	var now, end time.Time
	if p.time != "" {
		if now, err = p.db.Now(ctx); err != nil {
			return nil, err
		}

		delayed := now.Add(-p.config.Millis("timestamp.delay.interval.ms"))
		end = earliestReading(delayed, p.clock)
		if end.Before(reading(delayed, p.clock)) {
			p.held = "waiting for the clocks to go back, because the times in " + p.name + " will repeat"
		}
	}

	values := make([]any, len(p.order()))
	targets := make([]any, len(values))
	for i := range values {
		targets[i] = &values[i]
	}

	asked := time.Now()
	query, args := p.selectLast(end.Truncate(p.tick()))
	if err := p.db.QueryRowContext(ctx, query, args...).Scan(targets...); errors.Is(err, sql.ErrNoRows) {
		return nil, nil
	} else if err != nil {
		return nil, p.db.Wrap("read "+p.name, err)
	}

	last, err := p.positionOf(values)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.name, err)
	}
	if last.hasTime && mayBeCurrent(last.time, now.Add(time.Since(asked))) {
		err = sleep(ctx, time.Second)
	}
	return &last, err
}

// mayBeCurrent reports whether a clock in some time zone shows the second of t. Sessions that are behind db.timezone
// are then still writing it. Zones differ by quarters of an hour.
func mayBeCurrent(t, now time.Time) bool {
	behind := now.Truncate(time.Second).Sub(t.Truncate(time.Second))
	return behind.Abs() < 24*time.Hour && behind%(15*time.Minute) == 0
}
