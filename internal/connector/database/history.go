package database

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/klamm/klamm/connect"
)

// Mark is a place in a server's history. Offsets hold it as JSON. The zero Mark is in every history.
type Mark struct {
	// System is PostgreSQL's system identifier, which a primary shares with its standbys, or MariaDB's server id.
	System string `json:"system,omitzero"`
	// Timeline is zero on a standby, which does not show it to an ordinary user.
	Timeline uint32 `json:"timeline,omitzero"`
	// LSN is a position in the log.
	LSN uint64 `json:"lsn,omitzero"`
	// XID is a transaction that has committed after LSN, or zero.
	XID int64 `json:"xid,omitzero"`
	// MissingOn is a timeline that is known to lack the mark. The server's evidence for that does not last.
	MissingOn uint32 `json:"missing_on,omitzero"`

	// GTIDs are the transactions of MySQL or MariaDB.
	GTIDs string `json:"gtids,omitzero"`
}

// String names the place.
func (m Mark) String() string {
	if m.GTIDs != "" {
		return "GTIDs " + m.GTIDs
	}
	return fmt.Sprintf("LSN %X/%X of timeline %d", m.LSN>>32, uint32(m.LSN), m.Timeline)
}

// Finding is what a server says about its history.
type Finding struct {
	// Now covers all that was committed before the query. In a transaction of PostgreSQL that has written, it stands for
	// that transaction. It is zero if the server cannot tell.
	Now Mark
	// Synchronous is set if commits wait for a replica. Now may then include some that wait, and that nobody has seen.
	Synchronous bool
	// Lost is set if the history certainly lacks the mark that was asked for.
	Lost bool
}

// RowQuerier is a connection or a transaction.
type RowQuerier interface {
	// QueryRowContext runs a query that has one row.
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// History finds out whether a server still has what a connector has read or written. A replica that was promoted may not.
type History struct {
	// BeforeCommit is set if a transaction can read its own mark. Otherwise only a query after the commit covers it.
	BeforeCommit bool

	db   *DB
	read func(context.Context, RowQuerier, Mark) (Finding, error) // nil if the server shows no history
}

// OpenHistory tries whether the server shows its history. Other products speak the same protocols, and an administrator may
// have revoked a function.
func (db *DB) OpenHistory(ctx context.Context) (*History, error) {
	var candidates []History
	switch db.Name {
	case "PostgreSQL":
		candidates = []History{{db: db, read: readPostgresHistory, BeforeCommit: true}}
	case "MySQL":
		candidates = []History{{db: db, read: readMySQLHistory}, {db: db, read: readMariaDBHistory}}
	}

	for _, h := range candidates {
		switch _, err := h.Read(ctx, db, Mark{}); {
		case err == nil:
			return &h, nil
		case connect.IsRetriable(err) || ctx.Err() != nil:
			return nil, err
		}
	}
	return &History{}, nil
}

// Read looks for a mark in the server's history, with one query.
func (h *History) Read(ctx context.Context, q RowQuerier, mark Mark) (Finding, error) {
	if h.read == nil {
		return Finding{}, nil
	}

	finding, err := h.read(ctx, q, mark)
	return finding, h.db.Wrap("read the position of the server's log", err)
}
