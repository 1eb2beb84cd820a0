package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/klamm/klamm/connect"
)

const (
	keySilence     = "klamm.silence.timeout.ms"
	defaultSilence = time.Minute
	// looksPerTimeout is how often a socket is looked at within the timeout.
	looksPerTimeout = 8
	// maxWriteBytes splits a large write, so that its progress on a slow link shows.
	maxWriteBytes = 64 << 10
)

var errSilent = errors.New("the server was silent for longer than " + keySilence)

// SilenceKey returns the key for [SilenceTimeout].
func SilenceKey() connect.Key {
	return connect.Key{
		Name: keySilence, Type: connect.KeyInt, Default: "60000", Validate: connect.AtLeast(100), Importance: connect.Low,
		Doc: "How long the server may be silent before the task connects again, unless it is still running a statement.",
	}
}

// SilenceTimeout returns how long a server may be silent. It is also how long a task may take to notice that its address
// leads to another server.
func SilenceTimeout(config connect.Config) time.Duration {
	return cmp.Or(config.Millis(keySilence), defaultSilence)
}

// idleLimit returns how long a server should keep the transaction of a sink that says nothing. Nobody else can end it if the
// session has no [mark], or if the worker has died.
func idleLimit(config connect.Config) time.Duration {
	const margin = 10 * time.Second
	return min(SilenceTimeout(config)+margin, math.MaxInt32*time.Millisecond)
}

// dialFunc is like [net.Dialer.DialContext].
type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// silenceWatch ends the connections on which a server has fallen silent.
//
// TCP's keepalive finds only dead hosts, and not a frozen server, or a proxy that has lost its other side. A plain deadline
// would end a statement that sorts a large table or waits for a lock, and end it again at each retry. So after the timeout,
// the watch asks the server on another connection whether it is still working.
//
// It asks about the connection's own session, which has a [mark]. If a pooler prevents that, it asks about all of the user's
// sessions, and another client's long statement delays the verdict. Either way, the task shows a stall meanwhile.
type silenceWatch struct {
	timeout time.Duration
	login   login
	// stall is [connect.Env.Stall].
	stall func(reason string) (end func())
	// activity connects with dial, and says what the server does for the session with a mark, as in "runs the statement". Without
	// a mark, it looks for any of the user's statements that is at least so old. It returns "" if the server does not work on
	// one, or does not answer.
	activity func(ctx context.Context, dial dialFunc, m mark, age time.Duration) string
}

// These are results of silenceWatch.activity.
const (
	runsStatement = "is still running the statement"
	runsAny       = "is running a statement of this user, which may be the task's"
	refusesToSay  = "refuses a second connection to ask why"
)

// wrap returns a function that dials sockets and watches them.
func (w silenceWatch) wrap(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}

		// The name may lead to another server by now, or to several in turn.
		dialSame := func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dial(ctx, network, conn.RemoteAddr().String())
		}

		watching, stop := context.WithCancel(context.Background())
		s := &watchedSocket{Conn: conn, stop: stop, login: w.login}
		s.watcher.Go(func() { w.watch(watching, s, dialSame) })
		return s, nil
	}
}

func (w silenceWatch) watch(ctx context.Context, s *watchedSocket, dial dialFunc) {
	ticker := time.NewTicker(w.timeout / looksPerTimeout)
	defer ticker.Stop()

	stall := Stall{Show: w.stall}
	defer stall.Set("")

	// Only the time in which the client waits counts. It may be spread over many reads that have short deadlines.
	var seen int64
	var silentLooks int
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}

		if moved := s.moved.Load(); moved != seen {
			seen, silentLooks = moved, 0
			stall.Set("")
		} else if s.waiting.Load() > 0 {
			silentLooks++
		}
		if silentLooks <= looksPerTimeout {
			continue
		}

		silentLooks = 0
		activity := w.ask(ctx, s, dial)
		switch {
		case s.moved.Load() != seen: // the answer has come meanwhile
		case activity != "":
			stall.Set(fmt.Sprintf("the database has not answered for over %v: it %s", w.timeout, activity))
		default:
			s.silent.Store(true)
			_ = s.Conn.Close()
			return
		}
	}
}

func (w silenceWatch) ask(ctx context.Context, s *watchedSocket, dial dialFunc) string {
	m := s.mark.Load()
	if m == nil {
		return "" // a login runs no long statement
	}

	ctx, cancel := context.WithTimeout(ctx, min(w.timeout, connectTimeout))
	defer cancel()

	// The statement may have begun a little after the wait, for example behind a pooler.
	return w.activity(ctx, dial, *m, w.timeout/2)
}

// watchedSocket is a socket that a silenceWatch may close.
type watchedSocket struct {
	net.Conn
	stop    context.CancelFunc
	watcher sync.WaitGroup
	login   login
	mark    atomic.Pointer[mark] // nil during the login, and after Close

	waiting atomic.Int32 // the reads and writes under way
	moved   atomic.Int64 // grows with each sign of life
	silent  atomic.Bool  // the watch has closed the socket
}

func (s *watchedSocket) Read(p []byte) (int, error) {
	s.waiting.Add(1)
	defer s.waiting.Add(-1)

	n, err := s.Conn.Read(p)
	s.moved.Add(int64(n))
	return n, s.explain(err)
}

// Write takes only the parts of a large write for signs of life. A small one goes into a buffer, whatever the server does.
func (s *watchedSocket) Write(p []byte) (written int, _ error) {
	s.waiting.Add(1)
	defer s.waiting.Add(-1)

	for {
		n, err := s.Conn.Write(p[written:min(len(p), written+maxWriteBytes)])
		written += n
		if err != nil || written == len(p) {
			return written, s.explain(err)
		}
		s.moved.Add(1)
	}
}

func (s *watchedSocket) Close() error {
	s.stop()
	err := s.Conn.Close()
	s.watcher.Wait()

	if m := s.mark.Swap(nil); m != nil && *m != noMark {
		closedSessions.add(s.login, *m)
	}
	return err
}

// SyscallConn lets MySQL's driver see that the server has closed an idle connection.
func (s *watchedSocket) SyscallConn() (syscall.RawConn, error) {
	if conn, ok := s.Conn.(syscall.Conn); ok {
		return conn.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

func (s *watchedSocket) explain(err error) error {
	if err != nil && s.silent.Load() {
		return errSilent
	}
	return err
}
