package mysql

import (
	"context"
	"errors"

	"github.com/klamm/klamm/connect"
)

// identityQuery returns what tells a server from the others of its cluster, and whether it takes no writes.
const identityQuery = "SELECT CONCAT_WS(' ', @@server_id, @@hostname, @@port), CONCAT(@@global.read_only) IN ('1', 'ON')"

// checkAddress returns an outage once the connector's address leads to another primary than the one whose log the stream
// reads. After a failover, the old one may go on answering, with a log in which nothing happens any more. The pool replaces
// its connections from time to time, so they follow the address.
func (s *stream) checkAddress(ctx context.Context) error {
	rows, err := query(ctx, s.db, "the server's identity", identityQuery)
	if len(rows) > 0 && rows[0][0] != s.dump.server && rows[0][1] == "0" {
		return connect.Retriable(errors.New("the address now leads to another primary"))
	}
	return err
}
