package google

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"
	"golang.org/x/sync/singleflight"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

const (
	scope = "https://www.googleapis.com/auth/devstorage.read_write"
	// tokenTimeout limits a request for a token, which the library does not tie to its caller's context.
	tokenTimeout = 10 * time.Second
	// earlyTimeout is the same while the old token is still valid, because that request only delays the caller.
	earlyTimeout = 2 * time.Second
	// expiryMargin is how long the old token must still be valid, for a request to reach the store in time.
	expiryMargin = 5 * time.Second
	// maxAnswerBytes is what the library reads of an answer.
	maxAnswerBytes = 1 << 20
	// renewBefore keeps a token from expiring on its way to the store, whose clock may be ahead.
	renewBefore = time.Minute
)

var errLogin = errors.New("could not log in to Google")

// tokens keeps a valid token. It is safe for concurrent use.
type tokens struct {
	login objectstore.GoogleLogin
	web   *http.Client

	pending singleflight.Group
	latest  *oauth2.Token // only the running call of pending uses it
}

func newTokens(login objectstore.GoogleLogin, web *http.Client) *tokens {
	return &tokens{login: login, web: web}
}

func (t *tokens) get(ctx context.Context) (string, error) {
	if t.login.Token != "" {
		return t.login.Token, nil
	}

	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case result := <-t.pending.DoChan("", func() (any, error) { return t.current() }):
		if result.Err != nil {
			return "", result.Err
		}
		return result.Val.(*oauth2.Token).AccessToken, nil
	}
}

// current returns the latest token, and renews it when that is due. During an outage, it uses the old one for as long as it can.
func (t *tokens) current() (*oauth2.Token, error) {
	if t.isValidFor(renewBefore) {
		return t.latest, nil
	}

	var fresh *oauth2.Token
	var err error
	if t.isValidFor(earlyTimeout + expiryMargin) {
		fresh, err = t.request(earlyTimeout)
		if aws.IsTransient(err) {
			return t.latest, nil
		}
	} else {
		fresh, err = aws.Retry(context.Background(), func(context.Context) (*oauth2.Token, error) { return t.request(tokenTimeout) })
	}

	if err == nil {
		t.latest = fresh
	}
	return fresh, err
}

func (t *tokens) isValidFor(d time.Duration) bool {
	return t.latest != nil && (t.latest.Expiry.IsZero() || time.Until(t.latest.Expiry) > d)
}

// request asks for a token once. It finds the credentials again, so that a corrected or rotated file counts without a restart.
func (t *tokens) request(timeout time.Duration) (*oauth2.Token, error) {
	watched := &watchedTransport{next: t.web.Transport}
	limited := *t.web
	limited.Transport, limited.Timeout = watched, timeout

	credentials, err := t.credentials(context.WithValue(context.Background(), oauth2.HTTPClient, &limited))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errLogin, err)
	}

	token, err := credentials.TokenSource.Token()
	if err == nil {
		return token, nil
	}

	// The metadata server is asked through a client of the library's own.
	if _, isUnreachable := errors.AsType[*url.Error](err); isUnreachable || watched.hasFailed {
		return nil, aws.Outage{Err: fmt.Errorf("could not get a token: %.300q", err)}
	}
	return nil, fmt.Errorf("%w: %.300q", errLogin, err)
}

// watchedTransport notices an outage of a token service, because the library turns most errors into plain text.
type watchedTransport struct {
	next      http.RoundTripper
	hasFailed bool
}

func (w *watchedTransport) RoundTrip(q *http.Request) (*http.Response, error) {
	response, err := w.next.RoundTrip(q)
	if err != nil {
		w.hasFailed = true
		return nil, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
	if err != nil {
		w.hasFailed = true
		return nil, err
	}

	w.hasFailed = response.StatusCode != http.StatusOK && aws.IsTransient(&aws.Error{Status: response.StatusCode})
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}

func (t *tokens) credentials(ctx context.Context) (*google.Credentials, error) {
	if t.login == (objectstore.GoogleLogin{}) {
		return google.FindDefaultCredentials(ctx, scope)
	}

	content := []byte(t.login.JSON)
	if t.login.Path != "" {
		var err error
		if content, err = os.ReadFile(t.login.Path); err != nil {
			return nil, err
		}
	}
	content = bytes.TrimPrefix(content, []byte("\ufeff"))

	// The operator has chosen this file, so it may be of any type.
	var file struct{ Type google.CredentialsType }
	if json.Unmarshal(content, &file) != nil || file.Type == "" {
		return nil, errors.New("the credentials are not a JSON object with a type, as Google's key files are")
	}
	return google.CredentialsFromJSONWithType(ctx, content, file.Type, scope)
}
