package console

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/service/access"
)

const (
	sessionLifetime = 12 * time.Hour
	// maxSessionsPerUser keeps one user from filling the console's memory. A further login ends the user's oldest one.
	maxSessionsPerUser = 32
)

var errNoSession = errors.New("log in with the name and password of a user of the cluster")

// sessions are the users who have logged in.
type sessions struct {
	// shared is the one session of a console without logins. If it is set, the other fields are unused.
	shared *session
	logins *access.Logins

	mu   sync.Mutex // guards open
	open map[string]*session
}

func newSessions(logins *access.Logins) *sessions {
	return &sessions{logins: logins, open: map[string]*session{}}
}

// begin checks the value of an Authorization header, and returns the id of a new session.
func (s *sessions) begin(ctx context.Context, authorization string) (id string, err error) {
	caller, err := s.check(ctx, authorization)
	if err != nil {
		return "", err
	}
	id = rand.Text()
	fresh := &session{user: caller.Name, config: caller.Client, authorization: authorization, began: time.Now(), ended: make(chan struct{})}
	fresh.history = new(history)
	var oldest *session
	count := 0
	s.mu.Lock()
	for _, other := range s.open {
		if other.owner() == fresh.owner() {
			fresh.history = other.history
			if count++; oldest == nil || other.began.Before(oldest.began) {
				oldest = other
			}
		}
	}
	s.open[id] = fresh
	fresh.expiry = time.AfterFunc(sessionLifetime, func() { s.end(fresh) })
	s.mu.Unlock()
	if count >= maxSessionsPerUser {
		s.end(oldest)
	}
	return id, nil
}

func (s *sessions) check(ctx context.Context, authorization string) (*access.Caller, error) {
	return s.logins.Authenticate((&http.Request{Header: http.Header{"Authorization": {authorization}}}).WithContext(ctx))
}

// of returns the session of a request, or errNoSession. It ends a session whose credentials the cluster no longer accepts.
func (s *sessions) of(ctx context.Context, r *http.Request) (*session, error) {
	found := s.find(r)
	if found == nil {
		return nil, errNoSession
	}
	return found, s.verify(ctx, found)
}

// verify ends a session whose credentials the cluster no longer accepts, and then returns errNoSession.
func (s *sessions) verify(ctx context.Context, which *session) error {
	if which == s.shared {
		return nil
	}

	_, err := s.check(ctx, which.authorization)
	if errors.Is(err, access.ErrRejected) {
		s.end(which)
		return errNoSession
	}
	return err
}

// withHistory returns the latest session of each user, of as many users as limit says.
func (s *sessions) withHistory(limit int) (chosen []*session) {
	if s.shared != nil {
		return []*session{s.shared}
	}

	s.mu.Lock()
	all := slices.Collect(maps.Values(s.open))
	s.mu.Unlock()

	slices.SortStableFunc(all, func(x, y *session) int { return y.began.Compare(x.began) })
	for _, one := range all {
		if len(chosen) < limit && !slices.ContainsFunc(chosen,
			func(other *session) bool { return other.history == one.history }) {
			chosen = append(chosen, one)
		}
	}
	return chosen
}

// find is like of, but does not ask the cluster. It returns nil if there is no session.
func (s *sessions) find(r *http.Request) *session {
	cookie, err := r.Cookie(cookieName(r))
	if s.shared != nil || err != nil {
		return s.shared
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open[cookie.Value]
}

func (s *sessions) end(which *session) {
	s.endIf(func(other *session) bool { return other == which })
}

// endUser ends the sessions of a user at once. Call it when the user is deleted or gets another password.
func (s *sessions) endUser(name string) {
	s.endIf(func(other *session) bool { return other.user == name })
}

func (s *sessions) endIf(chosen func(*session) bool) {
	var ended []*session
	s.mu.Lock()
	for id, other := range s.open {
		if chosen(other) {
			delete(s.open, id)
			ended = append(ended, other)
		}
	}
	s.mu.Unlock()
	for _, other := range ended {
		other.expiry.Stop()
		close(other.ended)
		other.disconnect()
	}
}

func (s *sessions) close() {
	if s.shared != nil {
		s.shared.disconnect()
	}
	s.endIf(func(*session) bool { return true })
}

// cookieName has the port in it, because browsers send a cookie to every port of a host.
func cookieName(r *http.Request) string {
	_, port, _ := net.SplitHostPort(r.Host)
	return "klamm_session" + port
}

// session is one login, with its connection to the cluster.
type session struct {
	user          string // "" for a token, and without logins
	config        *client.Config
	authorization string
	began         time.Time
	expiry        *time.Timer
	ended         chan struct{} // nil if it never ends
	history       *history      // is shared by the sessions of one user
	groups        explain.Watch
	exports       exportReports

	mu       sync.Mutex // guards what follows
	client   *client.Client
	registry *subjects.Registry
	closed   bool
}

// owner identifies the user, or the token of somebody whose name the console does not know.
func (s *session) owner() string {
	if s.user == "" {
		return s.authorization
	}
	return s.user
}

// connect returns the session's client, and creates it on first use.
func (s *session) connect(ctx context.Context) (*client.Client, error) {
	s.mu.Lock()
	current := s.client
	s.mu.Unlock()
	if current != nil {
		return current, nil
	}
	fresh, err := s.config.Connect(ctx)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	if s.client == nil && !s.closed {
		s.client = fresh
	}
	current = s.client
	s.mu.Unlock()
	if current != fresh {
		fresh.Close()
	}
	if current == nil {
		return nil, errNoSession
	}
	return current, nil
}

func (s *session) openRegistry(properties map[string]string) (*subjects.Registry, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.registry != nil {
		return s.registry, nil
	}
	o, err := s.config.Registry(properties, true)
	if err == nil {
		s.registry, err = subjects.New(o, client.WithoutPasswords(properties[registryclient.KeyURL]))
	}
	return s.registry, err
}

func (s *session) disconnect() {
	s.mu.Lock()
	current := s.client
	s.closed = true
	s.mu.Unlock()
	if current != nil {
		current.Close()
	}
}
