package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/console/openid"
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
	shared  *session
	logins  *access.Logins
	log     *slog.Logger
	running sync.WaitGroup // what keeps tokens fresh

	mu   sync.Mutex // guards open
	open map[string]*session
}

func newSessions(logins *access.Logins, log *slog.Logger) *sessions {
	return &sessions{logins: logins, log: log, open: map[string]*session{}}
}

// admit checks the credentials of a new session at the brokers, and sets who its user is.
func (s *sessions) admit(ctx context.Context, fresh *session) error {
	caller, err := s.check(ctx, fresh.credentials())
	if err != nil {
		return err
	}

	fresh.config = caller.Client
	if fresh.grant != nil {
		fresh.config = s.logins.WithTokens(fresh.grant.Token)
	}
	if fresh.method == byPassword {
		return nil
	}

	fresh.identity, err = identify(ctx, fresh.config)
	fresh.user = cmp.Or(auth.ParseSubject(fresh.identity.Principal).Name, fresh.user)

	fresh.person = fresh.identity.Person
	if fresh.grant != nil && fresh.grant.Name != fresh.user {
		fresh.person = fresh.grant.Name
	}
	return err
}

// identify asks a broker whose a token is. It uses a new connection, as an open one may have an older token.
func identify(ctx context.Context, config *client.Config) (auth.Identity, error) {
	cl, err := config.Connect(ctx)
	if err != nil {
		return auth.Identity{}, err
	}
	defer cl.Close()

	return client.Persist(ctx, cl, func() (auth.Identity, error) { return acls.Identify(ctx, cl) })
}

// begin opens a session that was admitted, and returns its id.
func (s *sessions) begin(fresh *session) (id string) {
	id = rand.Text()
	fresh.began = time.Now()
	fresh.alive, fresh.cancel = context.WithCancel(context.Background())
	fresh.streams, fresh.endStreams = context.WithCancel(fresh.alive)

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
	if fresh.grant != nil {
		s.running.Go(func() { s.keepFresh(fresh) })
	}
	return id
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

	if which.awaitsToken() {
		return errTokenExpired()
	}

	_, err := s.check(ctx, which.credentials())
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
	if s.shared != nil {
		return s.shared
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open[cookieOf(r, sessionCookie)]
}

func (s *sessions) end(which *session) {
	s.endIf(func(other *session) bool { return other == which })
}

// endUser ends the sessions of a user at once. Call it when the user is deleted or gets another password.
func (s *sessions) endUser(name string) {
	s.endIf(func(other *session) bool { return other.method == byPassword && other.user == name })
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
		other.cancel()
		other.disconnect()
	}
}

func (s *sessions) close() {
	if s.shared != nil {
		s.shared.disconnect()
	}
	s.endIf(func(*session) bool { return true })
	s.running.Wait()
}

// session is one login, with its connection to the cluster.
type session struct {
	user   string // "" without logins, and for a token unless the brokers or the provider name its user
	person string // the provider's name for the user, unless that is user
	method string // byPassword, byToken or byOpenID
	config *client.Config

	authorization string        // the header, if there is no grant
	grant         *openid.Grant // with byOpenID
	identity      auth.Identity // of a token; once the session has begun, only keepFresh uses it

	began   time.Time
	expiry  *time.Timer
	alive   context.Context // nil if it never ends
	cancel  func()
	history *history // is shared by the sessions of one user
	groups  explain.Watch
	exports exportReports

	heartbeats reports.Watch // of the services, for the overview

	mu         sync.Mutex // guards what follows
	client     *client.Client
	registry   *subjects.Registry
	closed     bool
	streams    context.Context // ends when streams must; nil if they never have to
	endStreams func()
}

// owner identifies those who may share a history. Two tokens of one user can have different groups.
func (s *session) owner() string {
	switch s.method {
	case byPassword:
		return s.method + " " + s.user
	case byOpenID:
		return s.method + " " + s.grant.Subject
	}

	return s.authorization
}

// credentials returns the present value of an Authorization header.
func (s *session) credentials() string {
	if s.grant != nil {
		return "Bearer " + s.grant.Token()
	}

	return s.authorization
}

// awaitsToken reports whether the token has expired while the provider is down.
func (s *session) awaitsToken() bool { return s.grant != nil && s.grant.Expired() }

// interrupted returns a channel that is closed when the session ends or its client is retired.
func (s *session) interrupted() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.streams == nil {
		return nil
	}
	return s.streams.Done()
}

// retireClient ends the session's streams, and returns its client for the caller to close. That may be nil.
func (s *session) retireClient() *client.Client {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.closed {
		return nil
	}
	s.endStreams()
	s.streams, s.endStreams = context.WithCancel(s.alive)

	old := s.client
	s.client = nil
	return old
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
