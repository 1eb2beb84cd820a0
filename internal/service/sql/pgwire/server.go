// Package pgwire serves SQL over version 3.0 of the Postgres protocol. The statements are Klamm's. It answers the ones that Postgres's
// clients send by themselves without the engine: settings, transactions, cursors, COPY and queries on the catalog.
package pgwire

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"golang.org/x/sync/semaphore"

	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const (
	// MaxSessions limits the connections that have logged in.
	MaxSessions = 500
	// MaxMessageBytes limits a message of a client.
	MaxMessageBytes = 4 * syntax.MaxStatementBytes

	// maxConnections limits all connections. Those beyond the sessions are logging in, or cancel a statement.
	maxConnections = 2 * MaxSessions
	// farewellTimeout is how long a client may take to read the message that its login has ended.
	farewellTimeout = 5 * time.Second

	maxLoginBytes = 64 << 10
	loginTimeout  = 30 * time.Second
	acceptBackoff = 100 * time.Millisecond
)

// ErrLogin is wrapped by the error of Server.Open for a wrong name or password.
var ErrLogin = sqlstate.InvalidPassword.Errorf("the name or the password is wrong")

// Server serves the connections of a listener. Set its fields before Serve.
type Server struct {
	// Open returns a session with the rights of a user. release is called when the connection has ended.
	Open func(ctx context.Context, user, password string) (s *engine.Session, release func(), err error)
	// NeedsPassword makes clients send one, as it is.
	NeedsPassword bool
	// TLS is required of all clients, unless it is nil.
	TLS    *tls.Config
	Logger *slog.Logger
	// Memory is the budget for sessions and statements. It may be nil.
	Memory *budget.Pool

	mu     sync.Mutex
	conns  map[uint32]*conn
	lastID uint32
}

// Serve serves until ctx ends or the listener is closed. It closes the listener and all connections before it returns.
func (s *Server) Serve(ctx context.Context, listener net.Listener) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer listener.Close()
	context.AfterFunc(ctx, func() { listener.Close() })

	slots := semaphore.NewWeighted(maxConnections) // further clients wait in the listener's queue
	for slots.Acquire(ctx, 1) == nil {
		socket, err := listener.Accept()
		switch {
		case err == nil:
			running.Go(func() {
				defer slots.Release(1)
				s.serve(ctx, socket)
			})
		case ctx.Err() != nil || errors.Is(err, net.ErrClosed):
			return
		default: // too many open files, for example
			slots.Release(1)
			time.Sleep(acceptBackoff)
		}
	}
}

func (s *Server) serve(ctx context.Context, socket net.Conn) {
	defer func() {
		if r := recover(); r != nil {
			s.Logger.Error("a connection of the Postgres protocol has met a bug", "event", "sql_postgres_panicked", "error", r,
				"stack", string(debug.Stack()))
		}
	}()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer socket.Close()
	context.AfterFunc(ctx, func() { socket.Close() })
	_ = socket.SetDeadline(time.Now().Add(loginTimeout)) // a closed socket fails below

	w, startup := s.negotiate(socket)
	if startup == nil {
		return
	}
	session, release, err := s.logIn(ctx, w, startup)
	if err != nil {
		w.fatal(err)
		return
	}
	defer release()
	session.Caller = audit.Caller{Remote: socket.RemoteAddr().String(), ClientID: startup.Parameters["application_name"]}

	account := s.Memory.Open()
	defer account.Close()
	ctx, stop := session.WhileLoggedIn(budget.NewContext(ctx, account))
	defer stop()

	c, err := newConn(ctx, w, session, startup.Parameters)
	if err != nil {
		w.fatal(err)
		return
	}
	id, ok := s.add(c)
	if !ok {
		w.fatal(sqlstate.TooManyConnections.Errorf(
			"the server has %d sessions, which is its limit; close some, or use another server", MaxSessions))
		return
	}
	defer s.remove(id)
	_ = socket.SetDeadline(time.Time{})
	defer context.AfterFunc(session.Login, func() { _ = socket.SetWriteDeadline(time.Now().Add(farewellTimeout)) })()

	w.send(&pgproto3.AuthenticationOk{})
	for _, name := range reportedParameters {
		w.send(&pgproto3.ParameterStatus{Name: name, Value: c.parameters[strings.ToLower(name)]})
	}
	w.send(&pgproto3.BackendKeyData{ProcessID: id, SecretKey: c.secret[:]})
	c.run()
}

// negotiate sets up TLS and reads the startup message. It returns none if the connection is to end.
func (s *Server) negotiate(socket net.Conn) (*wire, *pgproto3.StartupMessage) {
	w, encrypted := newWire(socket), false
	for range 3 { // a request for GSSAPI, one for TLS, and the startup message
		message, err := w.ReceiveStartupMessage()
		if err != nil {
			w.fatal(sqlstate.ProtocolViolation.Errorf("this port speaks version 3.0 of the Postgres protocol: %v", err))
			return nil, nil
		}
		switch m := message.(type) {
		case *pgproto3.CancelRequest:
			s.cancel(m)
			return nil, nil
		case *pgproto3.StartupMessage:
			if s.TLS != nil && !encrypted {
				w.fatal(sqlstate.InvalidAuthorization.Errorf(
					"this server requires TLS; connect with sslmode=verify-full"))
				return nil, nil
			}
			return w, m
		}
		if _, wantsTLS := message.(*pgproto3.SSLRequest); wantsTLS && s.TLS != nil && !encrypted {
			_, _ = socket.Write([]byte{'S'})
			w, encrypted = newWire(tls.Server(socket, s.TLS)), true
		} else {
			_, _ = w.socket.Write([]byte{'N'})
		}
	}
	return nil, nil
}

func (s *Server) logIn(ctx context.Context, w *wire, startup *pgproto3.StartupMessage) (*engine.Session, func(), error) {
	var unknown []string
	for name := range startup.Parameters {
		if strings.HasPrefix(name, "_pq_.") {
			unknown = append(unknown, name)
		}
	}
	if startup.ProtocolVersion != pgproto3.ProtocolVersion30 || unknown != nil {
		// Postgres sends the whole version in this field, and libpq expects that.
		w.send(&pgproto3.NegotiateProtocolVersion{NewestMinorProtocol: pgproto3.ProtocolVersion30, UnrecognizedOptions: unknown})
	}
	password := ""
	if s.NeedsPassword {
		w.send(&pgproto3.AuthenticationCleartextPassword{})
		w.flush()
		message, _ := w.Receive()
		answer, ok := message.(*pgproto3.PasswordMessage)
		if !ok {
			return nil, nil, sqlstate.ProtocolViolation.Errorf("the client has not sent a password")
		}
		password = answer.Password
	}
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	return s.Open(ctx, startup.Parameters["user"], password)
}

func (s *Server) add(c *conn) (id uint32, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns) >= MaxSessions {
		return 0, false
	}
	if s.conns == nil {
		s.conns = map[uint32]*conn{}
	}
	for s.lastID++; s.conns[s.lastID] != nil; {
		s.lastID++
	}
	rand.Read(c.secret[:])
	s.conns[s.lastID] = c
	return s.lastID, true
}

func (s *Server) remove(id uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, id)
}

func (s *Server) cancel(request *pgproto3.CancelRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.conns[request.ProcessID]; c != nil && subtle.ConstantTimeCompare(c.secret[:], request.SecretKey) == 1 {
		if cancel := c.cancel.Load(); cancel != nil {
			(*cancel)(sqlstate.QueryCanceled.Errorf("the statement was canceled"))
		}
	}
}
