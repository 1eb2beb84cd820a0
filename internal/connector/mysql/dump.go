package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/database"
)

// startAgain ends the errors after which changes are missing.
const startAgain = "to start again with a new snapshot, stop the connector and delete its offsets"

// dump is a session that receives the log.
type dump struct {
	*session
	reader *binlog.Reader
	// server is the first column of identityQuery.
	server string
}

// openDump starts at a place between two events. With the id 0, it ends with the log, and replaces no other reader.
func (s *server) openDump(ctx context.Context, from place, id uint32) (*dump, error) {
	heartbeat := min(time.Second, database.SilenceTimeout(s.Config)/3)
	c, err := s.openSession(ctx, "read the log", binlog.Setup(heartbeat))
	if err != nil {
		return nil, err
	}

	identity, err := query(ctx, c, "the server's identity", identityQuery)
	if len(identity) == 0 {
		c.close()
		return nil, cmp.Or(err, errors.New("the server does not identify itself"))
	}

	if from.pos > math.MaxUint32 { // the request has no room for it
		from.pos = binlog.FirstPosition
	}
	reader, err := binlog.Dump(c.socket, from.file, uint32(from.pos), id, s.mariaDB)
	if err != nil {
		c.close()
		return nil, wrap("read the log", err)
	}
	return &dump{session: c, reader: reader, server: identity[0][0]}, nil
}

// next is [binlog.Reader.Next] with errors for users.
func (d *dump) next(ctx context.Context, wait time.Duration) (binlog.Event, error) {
	e, err := d.reader.Next(ctx, wait)
	if err == nil {
		return e, nil
	}
	refusal, refused := errors.AsType[*binlog.ServerError](err)
	switch {
	case refused && slices.Contains([]uint16{errLoginDenied, errNoRight}, refusal.Number):
		return e, fmt.Errorf("read the log, which needs the right REPLICATION SLAVE: %w", err)
	case refused && strings.Contains(refusal.Message, "same server_"):
		return e, fmt.Errorf("read the log: another reader has the same %s; give each its own", keyServerID)
	case refused && refusal.Number == errReadingLog, errors.Is(err, binlog.ErrMalformed):
		return e, fmt.Errorf("read the log: %w; if the error remains, %s", err, startAgain)
	}
	return e, connect.Retriable(fmt.Errorf("read the log: %w", err))
}

// scan passes the events from a place on to f, until f returns false or an error.
func (s *server) scan(ctx context.Context, from place, f func(binlog.Event) (bool, error)) error {
	d, err := s.openDump(ctx, from, 0)
	if err != nil {
		return err
	}
	defer d.close()
	defer context.AfterFunc(ctx, func() { _ = d.socket.Close() })()
	for more := true; more && err == nil; {
		var e binlog.Event
		if e, err = d.next(ctx, time.Second); e.Type != binlog.None {
			more, err = f(e)
		}
	}
	return err
}

// fileIdentity tells a file from another with its name, which another server or a reset log may have.
func fileIdentity(first binlog.Event) string { return fmt.Sprint(first.ServerID, "@", first.Seconds) }

// identify returns the identity of a file of the log.
func (s *server) identify(ctx context.Context, file string) (identity string, err error) {
	err = s.scan(ctx, place{file, binlog.FirstPosition}, func(e binlog.Event) (bool, error) {
		identity = fileIdentity(e)
		return false, nil
	})
	return identity, err
}

// findTornEnd returns where the last whole transaction of a closed file ends, if a part of another follows it, and otherwise 0. A
// crash of MariaDB can leave such a part, which the server has rolled back.
func (s *server) findTornEnd(ctx context.Context, from place) (end int64, err error) {
	var g group
	end = from.pos
	err = s.scan(ctx, from, func(e binlog.Event) (bool, error) {
		if e.File != from.file {
			return false, nil
		}
		_, err := g.step(e)
		if !g.open {
			end = e.End
		}
		return true, err
	})
	if isTorn(err) {
		return end, nil
	} else if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	} else if !g.open {
		return 0, nil
	}
	return end, nil
}

// isTorn reports whether a file ends within an event.
func isTorn(err error) bool {
	refusal, ok := errors.AsType[*binlog.ServerError](err)
	return ok && strings.Contains(refusal.Message, "truncated in the middle")
}
