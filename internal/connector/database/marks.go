package database

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
)

// mark identifies a session on its server. It is the random name of an advisory lock that the session holds for as long as it
// belongs to its connection. A session's number would not do: another server, or the same one after a restart, gives it to
// another client, and a pooler passes the whole session on.
type mark int64

// noMark is the mark of a session that cannot hold one.
const noMark mark = 0

// login is a user at a server's configured address.
type login struct{ address, user string }

// marker runs the statements about marks on a new connection. If the server refuses one, that is no error.
type marker interface {
	// take reports whether the connection's session now has the mark.
	take(context.Context, mark) (bool, error)
	// end ends the session that has the mark, if there is one.
	end(context.Context, mark) error
}

// closedSessions has the marks of the connections that this process has closed since its last login of the same kind. The news
// may not have reached the server, which then keeps the session with its locks and its replication slot. The list outlasts the
// tasks, because the task that needs those is a new one.
var closedSessions markLists

// markLists is a list of marks for each login.
type markLists struct {
	mu    sync.Mutex
	marks map[login][]mark
}

func (l *markLists) add(to login, marks ...mark) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.marks == nil {
		l.marks = map[login][]mark{}
	}
	l.marks[to] = append(l.marks[to], marks...)
}

func (l *markLists) remove(from login) []mark {
	l.mu.Lock()
	defer l.mu.Unlock()

	marks := l.marks[from]
	delete(l.marks, from)
	return marks
}

// beginSession follows the login. It marks the socket's session, and ends the sessions that earlier connections have left behind.
func (s *watchedSocket) beginSession(ctx context.Context, server marker) error {
	m := mark(1 + rand.Int64N(math.MaxInt64))
	taken, err := server.take(ctx, m)
	if err != nil {
		return err
	}
	if !taken {
		m = noMark
	}
	s.mark.Store(&m)

	closed := closedSessions.remove(s.login)
	for i, old := range closed {
		if err := server.end(ctx, old); err != nil {
			closedSessions.add(s.login, closed[i:]...)
			return err
		}
	}
	return nil
}
