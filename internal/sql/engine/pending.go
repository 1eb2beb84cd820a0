package engine

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/sqlstate"
)

const (
	// TransactionalPrefix begins the transactional ids with which sessions commit rows. A team's prefix comes before it.
	TransactionalPrefix = "klamm-sql-insert-"

	// pendingMemory names the memory of pending rows in errors, and pendingRowBytes is what each takes besides its bytes.
	pendingMemory   = "the rows of the transaction"
	pendingRowBytes = 256
)

// Pending holds the rows that a session has inserted and not yet committed. They wait in memory, because an open Kafka
// transaction would hold up all readers of its partitions for as long as a client likes.
type Pending struct {
	// rows is only appended to, because queries that still run have a part of it.
	rows   []pendingRow
	memory budget.Reservation
}

// pendingRow is a record that names its partition, or a negative one for any.
type pendingRow struct {
	*kgo.Record
	topicID [16]byte
	// total is the memory of this row and of all before it.
	total int
}

// NewPending returns an empty Pending, which charges an account for its rows.
func NewPending(account *budget.Account) *Pending {
	return &Pending{memory: budget.NewReservation(account)}
}

// Len returns the number of rows.
func (p *Pending) Len() int { return len(p.rows) }

// Truncate discards all rows except the first n.
func (p *Pending) Truncate(n int) {
	if n < len(p.rows) {
		p.rows = append([]pendingRow(nil), p.rows[:n]...)
		_ = p.memory.Resize(pendingMemory, p.size()) // shrinking never fails
	}
}

func (p *Pending) size() int {
	if len(p.rows) == 0 {
		return 0
	}

	return p.rows[len(p.rows)-1].total
}

// add takes all records of a topic, or none.
func (p *Pending) add(topicID [16]byte, records []*kgo.Record) error {
	rows := make([]pendingRow, len(records))
	total := p.size()
	for i, r := range records {
		total += pendingRowBytes + cap(r.Key) + cap(r.Value)
		rows[i] = pendingRow{Record: r, topicID: topicID, total: total}
	}

	if err := p.memory.Resize(pendingMemory, total); err != nil {
		return err
	}

	p.rows = append(p.rows, rows...)
	return nil
}

// Commit writes the pending rows, all or none, and discards them either way. Later queries see them.
//
// Several rows need a Kafka transaction. If the user lacks the right for one, and mayWritePlainly is set, they are written
// without.
func (s *Session) Commit(ctx context.Context, mayWritePlainly bool) error {
	rows := s.Pending.rows
	defer s.Pending.Truncate(0)
	if len(rows) == 0 {
		return nil
	}

	if err := s.checkTargets(ctx, rows); err != nil {
		return err
	}
	if len(rows) == 1 {
		return s.producePlainly(ctx, rows)
	}

	user, err := s.newExecution(ctx, nil).names.member()
	if err != nil {
		return err
	}

	name := s.transactionalIDs.take()
	defer s.transactionalIDs.put(name)

	prefix := teamPrefix(user, rows[0].Topic) + TransactionalPrefix
	err = s.Cluster.ProduceAtomically(ctx, prefix+name, copiesOf(rows)...)
	switch {
	case !errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		return err
	case mayWritePlainly:
		return s.producePlainly(ctx, rows)
	}

	return fmt.Errorf("you may not commit several rows at once, so nothing was written: %w; "+
		"ask for the right to write transactional ids that begin with %s", ErrForbidden, prefix)
}

// checkTargets returns an error if a topic was deleted since a row was made for it. A producer might create it again.
func (s *Session) checkTargets(ctx context.Context, rows []pendingRow) error {
	current := map[string]Topic{}
	for _, row := range rows {
		topic, known := current[row.Topic]
		if !known {
			var err error
			if topic, err = s.Cluster.Topic(ctx, row.Topic); err != nil {
				return fmt.Errorf("topic %s: %w; nothing was written", row.Topic, err)
			}
			current[row.Topic] = topic
		}

		if topic.ID != row.topicID {
			return sqlstate.ObjectNotInPrerequisiteState.Errorf(
				"topic %s was replaced during the transaction, so nothing was written; insert the rows again", row.Topic)
		}
	}

	return nil
}

func (s *Session) producePlainly(ctx context.Context, rows []pendingRow) error {
	records := copiesOf(rows)
	if slices.ContainsFunc(records, func(r *kgo.Record) bool { return r.Partition >= 0 }) {
		return s.Cluster.ProduceToPartitions(ctx, records...)
	}

	return s.Cluster.Produce(ctx, records...)
}

// copiesOf returns records that a producer may change.
func copiesOf(rows []pendingRow) []*kgo.Record {
	records := make([]*kgo.Record, len(rows))
	for i, row := range rows {
		records[i] = new(*row.Record)
	}

	return records
}

// idPool lends the ends of transactional ids. Brokers remember each id for days, so a server uses only as many as it has commits
// at one time. They are random, so that servers do not fence each other.
type idPool struct {
	mu   sync.Mutex
	free []string
}

func (p *idPool) take() string {
	p.mu.Lock()
	defer p.mu.Unlock()

	if len(p.free) == 0 {
		return rand.Text()
	}

	name := p.free[len(p.free)-1]
	p.free = p.free[:len(p.free)-1]
	return name
}

func (p *idPool) put(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.free = append(p.free, name)
}
