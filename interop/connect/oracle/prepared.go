//go:build unix

package main

import "github.com/klamm/klamm/internal/testing/launcher"

// preparedTransaction inserts one row, in a session of its own. PostgreSQL lets no slot begin while one is undecided, so the
// scenario has a server for itself.
type preparedTransaction struct {
	session *session
	id      int
}

func (r *round) prepareInsert(id int) *preparedTransaction {
	r.note("prepare a transaction")
	t := &preparedTransaction{id: id}
	r.undecided = append(r.undecided, t)
	r.try(func() (err error) {
		t.session, err = r.primary.connect(r.ctx, r.id)
		return err
	})

	statements := "XA START '%[1]d'; INSERT INTO payments VALUES (%[1]d, 9); XA END '%[1]d'; XA PREPARE '%[1]d'"
	if isPostgres(r.kind) {
		statements = "BEGIN; INSERT INTO payments VALUES (%[1]d, 9); PREPARE TRANSACTION '%[1]d'"
	}
	r.execOn(t.session, "source", statements, id)
	return t
}

// decide takes COMMIT or ROLLBACK.
func (r *round) decide(t *preparedTransaction, verb string) {
	r.note(verb + " a prepared transaction")
	statement := "XA %s '%d'"
	if isPostgres(r.kind) {
		statement = "%s PREPARED '%d'"
	}
	r.execOn(t.session, "source", statement, verb, t.id)
}

func prepareBeforeSnapshot(r *round) {
	r.create(newTable("payments", column{name: "amount", definition: "int", plain: true})).frozen = true
	r.exec("INSERT INTO payments VALUES (1, 1)")
	r.prepareInsert(2)
}

// commitAfterSnapshot commits once the snapshot has ended, or has begun to wait.
func commitAfterSnapshot(r *round) {
	if isPostgres(r.kind) {
		r.try(func() error {
			return launcher.Retry(r.ctx, func() error {
				return r.source.QueryRowContext(r.ctx, "SELECT 1 FROM pg_replication_slots").Scan(new(int))
			})
		})
	} else {
		r.settle()
	}

	r.maybeKillWorker()
	r.decide(r.undecided[0], "COMMIT")
}

// decideLater compares the targets while two transactions are prepared, with later rows as proof that the log has passed them.
func decideLater(r *round) {
	kept, undone := r.prepareInsert(3), r.prepareInsert(4)
	r.fill()
	r.settle()

	r.maybeKillWorker()
	r.decide(undone, "ROLLBACK")
	r.decide(kept, "COMMIT")
}
