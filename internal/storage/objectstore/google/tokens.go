package google

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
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
	tokenTimeout = 20 * time.Second
	// renewBefore keeps a token from expiring on its way to the store, whose clock may be ahead.
	renewBefore = time.Minute
)

var errLogin = errors.New("could not log in to Google")

// tokens keeps a valid token. It is safe for concurrent use.
type tokens struct {
	source  oauth2.TokenSource
	pending singleflight.Group
}

func newTokens(login objectstore.GoogleLogin, web *http.Client) *tokens {
	limited := *web
	limited.Timeout = tokenTimeout

	return &tokens{source: oauth2.ReuseTokenSourceWithExpiry(nil, freshTokens{login, &limited}, renewBefore)}
}

func (t *tokens) get(ctx context.Context) (string, error) {
	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case result := <-t.pending.DoChan("", func() (any, error) { return t.source.Token() }):
		token, _ := result.Val.(*oauth2.Token)
		if result.Err != nil {
			return "", result.Err
		}
		return token.AccessToken, nil
	}
}

// freshTokens finds the credentials again for each token, so that a corrected or rotated file counts without a restart.
type freshTokens struct {
	login objectstore.GoogleLogin
	web   *http.Client
}

// Token implements oauth2.TokenSource.
func (f freshTokens) Token() (*oauth2.Token, error) {
	credentials, err := f.credentials(context.WithValue(context.Background(), oauth2.HTTPClient, f.web))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errLogin, err)
	}

	token, err := credentials.TokenSource.Token()
	if err == nil {
		return token, nil
	}

	_, isUnreachable := errors.AsType[*url.Error](err)
	response, answered := errors.AsType[*oauth2.RetrieveError](err)
	if isUnreachable || answered && aws.IsTransient(&aws.Error{Status: response.Response.StatusCode}) {
		return nil, aws.Outage{Err: err}
	}
	return nil, fmt.Errorf("%w: %.300q", errLogin, err)
}

func (f freshTokens) credentials(ctx context.Context) (*google.Credentials, error) {
	if f.login == (objectstore.GoogleLogin{}) {
		return google.FindDefaultCredentials(ctx, scope)
	}

	content := []byte(f.login.JSON)
	if f.login.Path != "" {
		var err error
		if content, err = os.ReadFile(f.login.Path); err != nil {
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
