// Package access lets the cluster decide who may use a service. It checks the credentials of an HTTP request by logging in to a
// broker with them, and asks the broker what that user may do. The service needs no list of users and no copy of the ACLs, and
// works with Apache Kafka too.
package access

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/klamm/klamm/internal/client"
)

const (
	// CacheTime is how long a login and its rights are used before a broker is asked again.
	CacheTime = 20 * time.Second

	// OperatorHeader is a header in a service's responses to those who have logged in. It names the topic on which
	// the service's operators have the right AlterConfigs.
	OperatorHeader = "Klamm-Operator-Topic"

	maxCallers   = 10_000
	maxLogins    = 16 // at a time
	loginTimeout = 15 * time.Second
)

var (
	// ErrNoCredentials says that a request has neither a password nor a token.
	ErrNoCredentials = errors.New("log in with the name and password of a user of the cluster, or with a bearer token")
	// ErrRejected says that the brokers did not accept the credentials.
	ErrRejected = errors.New("the cluster did not accept the credentials")
)

// Logins authenticates requests. It is safe for concurrent use.
type Logins struct {
	config    *client.Config // without a login of its own
	preferred string         // the mechanism to try first
	secret    string         // keeps the cache from holding plain hashes of passwords
	slots     chan struct{}

	mu      sync.Mutex // guards callers
	callers map[[sha256.Size]byte]*Caller
}

// UsesSASL reports whether client properties describe a listener with logins.
func UsesSASL(properties map[string]string) bool {
	return strings.HasPrefix(strings.ToUpper(strings.TrimSpace(properties["security.protocol"])), "SASL_")
}

// NewLogins returns Logins for the listener that the client properties describe, which must use SASL. Credentials in the
// properties are not used. secret is as for client.NewConfig.
func NewLogins(properties map[string]string, secret func(string) (string, error)) (*Logins, error) {
	if !UsesSASL(properties) {
		return nil, errors.New("security.protocol must be SASL_SSL or SASL_PLAINTEXT, or the brokers cannot check a login")
	}
	config, err := client.NewConfig(client.WithoutLogin(properties), secret)
	if err != nil {
		return nil, err
	}
	return &Logins{
		config:    config,
		preferred: strings.ToUpper(strings.TrimSpace(properties["sasl.mechanism"])),
		secret:    rand.Text(),
		slots:     make(chan struct{}, maxLogins),
		callers:   map[[sha256.Size]byte]*Caller{},
	}, nil
}

// Authenticate returns who makes a request. An error other than ErrNoCredentials and ErrRejected means that no broker answered.
func (l *Logins) Authenticate(r *http.Request) (*Caller, error) {
	key := l.keyOf(r.Header.Get("Authorization"))
	l.mu.Lock()
	caller := l.callers[key]
	l.mu.Unlock()
	if caller != nil && time.Now().Before(caller.expires) {
		return caller, nil
	}
	name, mechanisms := l.credentials(r)
	if len(mechanisms) == 0 {
		return nil, ErrNoCredentials
	}
	for _, mechanism := range mechanisms {
		_, err := l.describe(r.Context(), mechanism, nil)
		if errors.Is(err, ErrRejected) {
			continue
		}
		if err != nil {
			return nil, err
		}
		header := r.Header.Get("Authorization")
		caller = &Caller{
			Name: name, Client: l.config.As(mechanism, func() string { return header }),
			logins: l, mechanism: mechanism, expires: time.Now().Add(CacheTime), operations: map[string]int32{},
		}
		l.remember(key, caller)
		return caller, nil
	}
	return nil, ErrRejected
}

// Forget makes the next Authenticate with some Authorization header ask a broker, whatever was cached.
func (l *Logins) Forget(authorization string) {
	key := l.keyOf(authorization)

	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.callers, key)
}

// WithTokens returns a configuration that logs in with a token that changes. token returns the present one.
func (l *Logins) WithTokens(token func() string) *client.Config {
	mechanism := oauth.Oauth(func(context.Context) (oauth.Auth, error) { return oauth.Auth{Token: token()}, nil })
	return l.config.As(mechanism, func() string { return "Bearer " + token() })
}

// Ping checks that a broker answers, without a login.
func (l *Logins) Ping(ctx context.Context) error {
	cl, err := l.config.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()

	// Any other request, and so any other broker, would need a login.
	for _, broker := range cl.SeedBrokers() {
		if _, err = broker.Request(ctx, kmsg.NewPtrApiVersionsRequest()); err == nil {
			break
		}
	}
	return err
}

// Password is Authenticate for a protocol other than HTTP.
func (l *Logins) Password(ctx context.Context, name, password string) (*Caller, error) {
	if strings.Contains(name, ":") { // the rest of it would become a part of the password
		return nil, ErrRejected
	}
	r := (&http.Request{Header: http.Header{}}).WithContext(ctx)
	r.SetBasicAuth(name, password)
	return l.Authenticate(r)
}

// credentials returns the name of the user, if the request has one, and the mechanisms that could accept the credentials.
func (l *Logins) credentials(r *http.Request) (name string, mechanisms []sasl.Mechanism) {
	kind, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if token = strings.TrimSpace(token); strings.EqualFold(kind, "bearer") && token != "" {
		return "", []sasl.Mechanism{oauth.Auth{Token: token}.AsMechanism()}
	}
	name, password, ok := r.BasicAuth()
	if !ok || name == "" || password == "" {
		return "", nil
	}
	account := scram.Auth{User: name, Pass: password}
	mechanisms = []sasl.Mechanism{account.AsSha512Mechanism(), account.AsSha256Mechanism(), plain.Auth{User: name, Pass: password}.AsMechanism()}
	if i := slices.IndexFunc(mechanisms, func(m sasl.Mechanism) bool { return m.Name() == l.preferred }); i > 0 {
		mechanisms[0], mechanisms[i] = mechanisms[i], mechanisms[0]
	}
	return name, mechanisms
}

func (l *Logins) keyOf(authorization string) [sha256.Size]byte {
	mac := hmac.New(sha256.New, []byte(l.secret))
	mac.Write([]byte(authorization))
	return [sha256.Size]byte(mac.Sum(nil))
}

func (l *Logins) remember(key [sha256.Size]byte, caller *Caller) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.callers) >= maxCallers {
		clear(l.callers)
	}
	l.callers[key] = caller
	// The entry holds a password, so it must not outlive its use.
	time.AfterFunc(CacheTime, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.callers[key] == caller {
			delete(l.callers, key)
		}
	})
}

// describe logs in, and asks which operations are allowed on topics. They need not exist.
func (l *Logins) describe(ctx context.Context, mechanism sasl.Mechanism, topics []string) ([]kmsg.MetadataResponseTopic, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
	case <-ctx.Done():
		return nil, fmt.Errorf("too many clients are logging in: %w", ctx.Err())
	}
	cl, err := l.config.Connect(ctx, kgo.SASL(mechanism))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	q := kmsg.NewPtrMetadataRequest()
	q.IncludeTopicAuthorizedOperations = true
	q.Topics = make([]kmsg.MetadataRequestTopic, len(topics)) // not nil, which would ask for all
	for i := range topics {
		q.Topics[i].Topic = &topics[i]
	}
	resp, err := q.RequestWith(ctx, cl)
	if isRejection(err) {
		return nil, ErrRejected
	}
	if err != nil {
		return nil, fmt.Errorf("check the login at a broker: %w", err)
	}
	return resp.Topics, nil
}

// isRejection reports whether a login failed because of its credentials or its mechanism.
func isRejection(err error) bool {
	return errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism) ||
		// A broker answers a bad token with a challenge, which the library reports without a type (RFC 7628).
		err != nil && strings.Contains(err.Error(), "oauth")
}
