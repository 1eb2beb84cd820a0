package api

import (
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
)

// connState is what the APIs remember about one connection. Unlike scratch, it stays with the connection while that is idle.
// Most connections need none. Only handlers may use it.
type connState struct {
	closers  map[any]func()
	refusals refusals
	commits  outsideCommits
	cutOffAt time.Time // when the client was first denied a leader because this broker is cut off
}

// stateOf returns the state of a connection, and creates it if there is none.
func stateOf(conn *rpc.Conn) *connState {
	s, _ := conn.Attach.(*connState)
	if s == nil {
		s = new(connState)
		conn.Attach = s
	}
	return s
}

// Close implements io.Closer.
func (s *connState) Close() error {
	for _, f := range s.closers {
		f()
	}
	return nil
}

// whenClosed makes a connection call f once it has ended. A later call with the same key changes nothing.
func whenClosed(conn *rpc.Conn, key any, f func()) {
	s := stateOf(conn)
	if s.closers == nil {
		s.closers = map[any]func(){}
	}
	if _, known := s.closers[key]; !known {
		s.closers[key] = f
	}
}
