package pgwire

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/session"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// savepointBytes is the memory of a savepoint, besides its name.
const savepointBytes = 64

// transaction is the state between BEGIN and COMMIT. Without BEGIN, it is implicit, as in Postgres: it lasts for a message of the
// simple protocol, or until Sync.
//
// Inserted rows wait in the session's Pending. All other changes take effect at once, and cannot be undone.
type transaction struct {
	open     bool // it is explicit
	readOnly bool
	// failed says that a statement has had an error. The transaction can then only be rolled back.
	failed bool
	// inserts counts the INSERT statements, and changes the statements that have changed something else.
	inserts, changes int
	savepoints       []savepoint
	// restore has the values that parameters had before SET LOCAL.
	restore map[string]string
}

// savepoint is how far a transaction had come.
type savepoint struct {
	name          string
	rows, changes int
	// total is the memory of this savepoint and of all before it.
	total int
}

var errFailedTransaction = sqlstate.InFailedSQLTransaction.Errorf(
	"current transaction is aborted, commands ignored until end of transaction block; send ROLLBACK")

// size returns the memory of the savepoints.
func (t *transaction) size() int {
	if len(t.savepoints) == 0 {
		return 0
	}

	return t.savepoints[len(t.savepoints)-1].total
}

// admits returns an error if the transaction has failed, and a statement that begins with verb does not end it.
func (t *transaction) admits(verb string) error {
	if t.failed && !slices.Contains([]string{"COMMIT", "END", "ROLLBACK", "ABORT"}, verb) {
		return errFailedTransaction
	}

	return nil
}

// controlTransaction carries out BEGIN, COMMIT and their relatives.
func (c *conn) controlTransaction(ctx context.Context, tokens []syntax.Token) (tag string, err error) {
	verb, name := tokens[0].Word, nameOf(tokens[len(tokens)-1])
	if err := c.transaction.admits(verb); err != nil {
		return "", err
	}

	switch {
	case verb == "BEGIN", verb == "START":
		if !c.transaction.open {
			c.transaction.readOnly = c.isReadOnly()
			c.transaction.open = true
		}
		c.setAccessMode(tokens)
		return "BEGIN", nil
	case verb == "SAVEPOINT":
		return verb, c.addSavepoint(name)
	case verb == "RELEASE":
		return verb, c.releaseSavepoint(name)
	case indexOf(tokens, "PREPARED") == 1:
		return "", sqlstate.FeatureNotSupported.Errorf("there are no prepared transactions; use COMMIT or ROLLBACK")
	case indexOf(tokens, "TO") >= 0:
		return "ROLLBACK", c.rollBackTo(name)
	}

	defer c.endTransaction(strings.HasSuffix(wordsOf(tokens), " AND CHAIN"))
	if (verb == "COMMIT" || verb == "END") && !c.transaction.failed {
		return "COMMIT", c.commit(ctx)
	}

	return "ROLLBACK", c.checkUndone(savepoint{})
}

func (c *conn) addSavepoint(name string) error {
	t := &c.transaction
	if !t.open {
		return sqlstate.NoActiveSQLTransaction.Errorf("SAVEPOINT can only be used in transaction blocks; send BEGIN first")
	}

	bytes := savepointBytes + len(name)
	if err := c.memory.Resize(sessionMemory, c.sessionSize()+bytes); err != nil {
		return err
	}

	t.savepoints = append(t.savepoints, savepoint{
		name:    strings.Clone(name),
		rows:    c.session.Pending.Len(),
		changes: t.changes,
		total:   t.size() + bytes,
	})
	return nil
}

// findSavepoint returns the index of the latest savepoint with a name.
func (t *transaction) findSavepoint(name string) (int, error) {
	if !t.open {
		return 0, sqlstate.NoActiveSQLTransaction.Errorf("savepoints can only be used in transaction blocks; send BEGIN first")
	}

	for i, s := range slices.Backward(t.savepoints) {
		if s.name == name {
			return i, nil
		}
	}

	return 0, sqlstate.InvalidSavepoint.Errorf("savepoint %q does not exist", syntax.Shorten(name))
}

func (c *conn) releaseSavepoint(name string) error {
	t := &c.transaction
	i, err := t.findSavepoint(name)
	if err == nil {
		t.savepoints = t.savepoints[:i]
	}

	return err
}

func (c *conn) rollBackTo(name string) error {
	t := &c.transaction
	i, err := t.findSavepoint(name)
	if err != nil {
		return err
	}

	t.savepoints = t.savepoints[:i+1]
	t.failed = false
	c.session.Pending.Truncate(t.savepoints[i].rows)

	return c.checkUndone(t.savepoints[i])
}

// checkUndone returns an error if a rollback to a savepoint leaves changes. Tools that migrate a schema rely on ROLLBACK, and
// hide warnings.
func (c *conn) checkUndone(to savepoint) error {
	if c.transaction.changes == to.changes {
		return nil
	}

	return sqlstate.FeatureNotSupported.Errorf("ROLLBACK has discarded the inserted rows, but it cannot undo CREATE, ALTER, " +
		"DROP and the like, because they take effect at once; reverse them with other statements")
}

// commit writes the pending rows.
func (c *conn) commit(ctx context.Context) error {
	t := &c.transaction

	// A user who may only write the topic can still insert rows one statement at a time.
	isAlone := !t.open && t.inserts == 1
	t.inserts = 0

	return c.session.Commit(ctx, isAlone)
}

// commitImplicit commits the pending rows unless BEGIN has asked to wait for COMMIT.
func (c *conn) commitImplicit(ctx context.Context) error {
	if c.transaction.open {
		return nil
	}

	return c.commit(ctx)
}

// fail notes an error. An implicit transaction ends with it.
func (c *conn) fail() {
	if c.transaction.open {
		c.transaction.failed = true
		return
	}

	c.session.Pending.Truncate(0)
}

// beforeChange makes sure that no rows are pending when a statement takes effect at once, or waits for a view. That statement
// would not see them.
func (c *conn) beforeChange(ctx context.Context, statement syntax.Statement, tag string) error {
	insert, isInsert := statement.(*syntax.Insert)
	_, isRefresh := statement.(*syntax.Refresh)

	switch {
	case isInsert && insert.Select == nil:
		c.transaction.inserts++
		return nil
	case c.session.Pending.Len() == 0, session.ChangesNothing(statement) && !isRefresh:
		return nil
	case c.transaction.open:
		return sqlstate.ActiveSQLTransaction.Errorf(
			"%s cannot follow INSERT in a transaction block, because it would not see the inserted rows; COMMIT first", tag)
	}

	return c.commit(ctx)
}

// noteChange records what a statement has done. status is nil if it has another kind of result.
func (t *transaction) noteChange(tag string, status *session.Status) {
	if strings.HasSuffix(tag, "CONNECTOR") || status != nil && (status.CommandID != "" || status.Cascaded) {
		t.changes++
	}
}

// endTransaction ends the transaction, and discards the rows that are still pending. With chain, another with the same access
// mode follows.
func (c *conn) endTransaction(chain bool) {
	ended := c.transaction
	if zone, isLocal := ended.restore[timeZone]; isLocal {
		_ = c.set(timeZone, zone) // it was valid
	}
	maps.Copy(c.parameters, ended.restore)
	c.closePortals(false)
	c.session.Pending.Truncate(0)

	c.transaction = transaction{}
	if chain {
		c.transaction = transaction{open: ended.open, readOnly: ended.readOnly}
	}
}

// accessMode returns whether a statement says READ ONLY or READ WRITE. ok is false if it says neither.
func accessMode(tokens []syntax.Token) (readOnly, ok bool) {
	for i := 1; i < len(tokens); i++ {
		if word := tokens[i].Word; tokens[i-1].Word == "READ" && (word == "ONLY" || word == "WRITE") {
			readOnly, ok = word == "ONLY", true
		}
	}

	return readOnly, ok
}

// setAccessMode carries out READ ONLY or READ WRITE for the current transaction.
func (c *conn) setAccessMode(tokens []syntax.Token) {
	if readOnly, ok := accessMode(tokens); ok {
		c.transaction.readOnly = readOnly
	}
}

// isReadOnly reports whether statements may change nothing now.
func (c *conn) isReadOnly() bool {
	if c.transaction.open {
		return c.transaction.readOnly
	}

	// As in Postgres, SET TRANSACTION without BEGIN applies to the statements in the same message.
	return c.transaction.readOnly || c.parameters[defaultReadOnly] == "on"
}
