package pgwire

import (
	"maps"
	"strings"

	"github.com/klamm/klamm/internal/sql/session"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// transaction is the state that clients expect between BEGIN and COMMIT. Every statement takes effect at once, so a transaction
// only bounds cursors, READ ONLY and SET LOCAL.
type transaction struct {
	open     bool
	readOnly bool
	// changed says that it has done something that ROLLBACK cannot undo.
	changed bool
	// changedViews says that it has changed a view or a name, and sinceSavepoint that no SAVEPOINT has followed. Tools
	// that migrate a schema rely on ROLLBACK and hide warnings, so they get an error.
	changedViews, sinceSavepoint bool
	// restore has the values that parameters had before SET LOCAL.
	restore map[string]string
}

// controlTransaction carries out BEGIN, COMMIT and their relatives.
func (c *conn) controlTransaction(tokens []syntax.Token) (tag string, err error) {
	verb := tokens[0].Word
	switch verb {
	case "BEGIN", "START":
		if !c.transaction.open {
			c.transaction = transaction{open: true, readOnly: c.isReadOnly()}
		}
		c.setAccessMode(tokens)
		return "BEGIN", nil
	case "SAVEPOINT", "RELEASE":
		c.transaction.sinceSavepoint = c.transaction.sinceSavepoint && verb == "RELEASE"
		return verb, nil
	case "COMMIT", "END":
		tag = "COMMIT"
	default:
		tag = "ROLLBACK"
		err = c.reportRollback(tokens)
	}

	if indexOf(tokens, "TO") < 0 {
		c.endTransaction(strings.HasSuffix(wordsOf(tokens), " AND CHAIN"))
	}

	return tag, err
}

// reportRollback tells the client if ROLLBACK should have undone something.
func (c *conn) reportRollback(tokens []syntax.Token) error {
	switch t := c.transaction; {
	case !t.open:
	case t.sinceSavepoint, t.changedViews && indexOf(tokens, "TO") < 0:
		return sqlstate.FeatureNotSupported.Errorf("ROLLBACK cannot undo the changes to views and names, because every " +
			"statement takes effect at once; reverse them with other statements")
	case t.changed:
		c.notice("WARNING", "ROLLBACK has undone nothing, because every statement takes effect at once")
	}

	return nil
}

// noteChange records what a statement has done.
func (t *transaction) noteChange(statement syntax.Statement, status *session.Status) {
	t.changed = t.changed || status.Rows > 0 || status.CommandID != ""

	_, isRename := statement.(*syntax.Rename)
	if strings.HasPrefix(status.CommandID, "view/") || status.Cascaded || isRename && status.CommandID != "" {
		t.changedViews = true
		t.sinceSavepoint = true
	}
}

// endTransaction ends the transaction. With chain, another with the same access mode follows.
func (c *conn) endTransaction(chain bool) {
	ended := c.transaction
	if zone, isLocal := ended.restore[timeZone]; isLocal {
		_ = c.set(timeZone, zone) // it was valid
	}
	maps.Copy(c.parameters, ended.restore)
	c.closePortals(false)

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
