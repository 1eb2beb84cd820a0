package catalog

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"golang.org/x/net/http/httpguts"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/httpclient"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
	"github.com/klamm/klamm/internal/foundation/retryafter"
	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// login authenticates the requests to a REST catalog. Its methods may run concurrently.
type login interface {
	// authorize adds headers to a request that has a body.
	authorize(q *http.Request, body []byte) error
	// forget drops a token that the catalog has refused, and reports whether the next request can have another one.
	forget() bool
	close()
}

// newLogin takes only the connector's properties, so a catalog cannot send a secret elsewhere.
func newLogin(uri string, properties map[string]string, config *tls.Config) (login, error) {
	switch authTypeOf(properties) {
	case authBasic:
		return fixedLogin(httpclient.Basic(properties[keyUser], properties[keyPassword])), nil
	case authSigV4:
		return newSigV4Login(properties)
	case authOAuth:
		if properties[keyCredential] == "" {
			return fixedLogin("Bearer " + properties[keyToken]), nil
		}
		return newOAuthLogin(uri, properties, config), nil
	}

	return fixedLogin(""), nil
}

// fixedLogin is the value of the header Authorization, or empty.
type fixedLogin string

func (l fixedLogin) authorize(q *http.Request, _ []byte) error {
	if l != "" {
		q.Header.Set("Authorization", string(l))
	}
	return nil
}

func (fixedLogin) forget() bool { return false }

func (fixedLogin) close() {}

// oauthLogin gets tokens with the client credentials grant (RFC 6749, section 4.4).
type oauthLogin struct {
	grant   clientcredentials.Config
	web     *http.Client
	timeout time.Duration
	token   atomic.Pointer[oauth2.Token] // nil if there is none
}

func newOAuthLogin(uri string, properties map[string]string, config *tls.Config) *oauthLogin {
	id, secret, hasID := strings.Cut(properties[keyCredential], ":")
	if !hasID {
		id, secret = "", id
	}

	parameters := url.Values{}
	for _, key := range []string{keyAudience, keyResource} {
		if properties[key] != "" {
			parameters.Set(key, properties[key])
		}
	}

	l := &oauthLogin{
		grant: clientcredentials.Config{
			ClientID:       id,
			ClientSecret:   secret,
			TokenURL:       cmp.Or(properties[keyTokenURI], uri+"/v1/oauth/tokens"),
			Scopes:         strings.Fields(cmp.Or(properties[keyScope], "catalog")),
			EndpointParams: parameters,
			AuthStyle:      oauth2.AuthStyleInParams,
		},
		web:     objectstore.NewHTTPClientWith(config.Clone()),
		timeout: timeoutOf(properties),
	}

	// The catalog's own endpoint may need them to find the tenant, as in Polaris.
	if originOf(l.grant.TokenURL) == originOf(uri) {
		l.web.Transport = headerTransport{next: l.web.Transport, header: headerOf(properties)}
	}

	if properties[keyToken] != "" {
		l.token.Store(&oauth2.Token{AccessToken: properties[keyToken]})
	}
	return l
}

func (l *oauthLogin) authorize(q *http.Request, _ []byte) error {
	token := l.token.Load()
	if !token.Valid() {
		var err error
		if token, err = l.request(q.Context()); err != nil {
			return fmt.Errorf("get a token from %s: %w", originOf(l.grant.TokenURL), err)
		}
		l.token.Store(token)
	}

	q.Header.Set("Authorization", "Bearer "+token.AccessToken)
	return nil
}

func (l *oauthLogin) forget() bool {
	l.token.Store(nil)
	return true
}

func (l *oauthLogin) close() { l.web.CloseIdleConnections() }

func (l *oauthLogin) request(ctx context.Context) (*oauth2.Token, error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()

	token, err := l.grant.Token(context.WithValue(ctx, oauth2.HTTPClient, l.web))
	if err != nil {
		return nil, explainGrant(err)
	}

	if !httpguts.ValidHeaderFieldValue(token.AccessToken) {
		return nil, errors.New("the token has control characters")
	}
	return token, nil
}

// explainGrant shows only the code of a refusal, because the rest may repeat the secret.
func explainGrant(err error) error {
	if answer, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		err = fmt.Errorf("status %d %.50q", answer.Response.StatusCode, answer.ErrorCode)
		if retryafter.IsOutage(answer.Response.StatusCode) {
			return connect.Retriable(err)
		}

		return fmt.Errorf("%w; check %s, %s and %s",
			err, warehouse.Prefix+keyCredential, warehouse.Prefix+keyScope, warehouse.Prefix+keyTokenURI)
	}

	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return fmt.Errorf("%w; check the host name and the connector's trust store", err)
	}
	return connect.Retriable(err)
}

// headerTransport adds the headers that a request lacks.
type headerTransport struct {
	next   http.RoundTripper
	header http.Header
}

func (t headerTransport) RoundTrip(q *http.Request) (*http.Response, error) {
	q = q.Clone(q.Context())
	for name, values := range t.header {
		if q.Header.Get(name) == "" {
			q.Header[name] = values
		}
	}

	return t.next.RoundTrip(q)
}

// CloseIdleConnections lets http.Client reach that method of the next transport.
func (t headerTransport) CloseIdleConnections() {
	(&http.Client{Transport: t.next}).CloseIdleConnections()
}

// sigV4Login signs requests for AWS.
type sigV4Login struct {
	credentials     aws.Provider
	signer          *v4.Signer
	service, region string
}

func newSigV4Login(properties map[string]string) (login, error) {
	key := aws.Credentials{
		AccessKeyID:     properties[keyAccessKey],
		SecretAccessKey: properties[keySecretKey],
		SessionToken:    properties[keySessionToken],
	}
	credentials, err := warehouse.AWSCredentials(key, properties)
	if err != nil {
		return nil, err
	}

	return sigV4Login{
		credentials: credentials,
		signer:      v4.NewSigner(),
		service:     cmp.Or(properties[keySigningName], "execute-api"),
		region:      cmp.Or(properties[keySigningRegion], warehouse.Region(properties)),
	}, nil
}

func (l sigV4Login) authorize(q *http.Request, body []byte) error {
	key, err := l.credentials(q.Context())
	if aws.IsTransient(err) || errors.Is(err, aws.ErrTokenService) {
		return connect.Retriable(err)
	}
	if err != nil {
		return fmt.Errorf("%w; set %s and %s, or give the worker a role",
			err, warehouse.Prefix+keyAccessKey, warehouse.Prefix+keySecretKey)
	}

	sum := sha256.Sum256(body)
	payload := hex.EncodeToString(sum[:])
	q.Header.Set("X-Amz-Content-Sha256", payload)

	credentials := sdk.Credentials{
		AccessKeyID:     key.AccessKeyID,
		SecretAccessKey: key.SecretAccessKey,
		SessionToken:    key.SessionToken,
	}
	if err := l.signer.SignHTTP(q.Context(), credentials, q, payload, l.service, l.region, time.Now()); err != nil {
		return err
	}

	q.Header.Set("Host", q.Host) // as it was signed, without a default port
	return nil
}

func (sigV4Login) forget() bool { return false }

func (sigV4Login) close() {}
