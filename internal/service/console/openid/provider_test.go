package openid

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/oauth2"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/testing/issuer"
	"github.com/klamm/klamm/internal/testing/mutate"
)

const (
	callback = "https://console.example.com/login/callback"
	lifetime = 4 * time.Minute
)

// fakeProvider answers without a network, and makes the mistakes that a real one would not.
type fakeProvider struct {
	*issuer.Issuer
	client *Provider

	asked     url.Values // the authorization request
	idClaims  map[string]any
	lifetime  time.Duration
	noRefresh bool
	published string // its scopes, as JSON
	// edit changes a response of the token endpoint, or returns the code of an error.
	edit   func(request url.Values, response map[string]any) string
	issued atomic.Int64
	fault  atomic.Pointer[fault] // of the token endpoint
}

type fault struct {
	status int
	body   string
}

func newFakeProvider(t *testing.T) *fakeProvider {
	f := &fakeProvider{Issuer: issuer.New(t), idClaims: map[string]any{}, lifetime: lifetime, published: "null"}
	o := NewOptions()
	o.Issuer, o.ClientID = f.Name, "console"

	var err error
	if f.client, err = New(o); err != nil {
		t.Fatal(err)
	}
	f.client.web.Transport = f
	return f
}

// RoundTrip implements http.RoundTripper.
func (f *fakeProvider) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	f.ServeHTTP(w, r)
	return w.Result(), nil
}

// ServeHTTP implements http.Handler.
func (f *fakeProvider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")

	switch r.URL.Path {
	case "/keys":
		http.ServeFile(w, r, f.KeyFile)
	case "/token":
		f.issue(w, r)
	default:
		fmt.Fprintf(w, `{"issuer": "%s", "authorization_endpoint": "%[1]s/auth", "token_endpoint": "%[1]s/token",
			"jwks_uri": "%[1]s/keys", "id_token_signing_alg_values_supported": ["ES256"], "scopes_supported": %s}`,
			f.Name, f.published)
	}
}

func (f *fakeProvider) issue(w http.ResponseWriter, r *http.Request) {
	failed := f.fault.Load()
	isLatest := r.FormValue("refresh_token") == fmt.Sprint(f.issued.Load())
	if !isLatest && oauth2.S256ChallengeFromVerifier(r.FormValue("code_verifier")) != f.asked.Get("code_challenge") {
		failed = &fault{http.StatusBadRequest, `{"error": "invalid_grant"}`}
	}
	if failed != nil {
		w.WriteHeader(failed.status)
		fmt.Fprint(w, failed.body)
		return
	}

	id := map[string]any{"sub": "17", "preferred_username": "ann", "aud": "console", "nonce": f.asked.Get("nonce")}
	maps.Copy(id, f.idClaims)
	response := map[string]any{
		"access_token": f.Sign(map[string]any{"sub": "17", "exp": time.Now().Add(f.lifetime).Unix()}),
		"id_token":     f.Sign(id),
	}
	if !f.noRefresh {
		response["refresh_token"] = fmt.Sprint(f.issued.Load() + 1)
	}

	if f.edit != nil {
		if code := f.edit(r.Form, response); code != "" {
			w.WriteHeader(http.StatusBadRequest)
			response = map[string]any{"error": code}
		}
	}
	if response["refresh_token"] != nil {
		f.issued.Add(1)
	}
	_ = json.NewEncoder(w).Encode(response)
}

// begin returns the parameters with which a browser comes back.
func (f *fakeProvider) begin(t *testing.T, secret string) url.Values {
	address, err := f.client.Begin(t.Context(), secret, callback)
	if err != nil {
		t.Fatal(err)
	}

	_, query, _ := strings.Cut(address, "?")
	f.asked, _ = url.ParseQuery(query)
	return url.Values{"code": {"c"}, "state": f.asked["state"]}
}

func (f *fakeProvider) logIn(t *testing.T) *Grant {
	g, err := f.client.Finish(t.Context(), "browser", callback, f.begin(t, "browser"))
	if err != nil || g.Name != "ann" {
		t.Fatal(g, err)
	}
	return g
}

func TestOnlyTheLoginThatThisBrowserBeganIsAccepted(t *testing.T) {
	type login struct {
		*fakeProvider
		t        *testing.T
		response url.Values
	}

	for want, spoil := range map[string]func(login){
		"did not begin in this browser": func(l login) { maps.Copy(l.response, l.begin(l.t, "another")) },
		"state is unknown":              func(l login) { l.response.Del("state") },
		"invalid_grant":                 func(l login) { l.begin(l.t, "browser") }, // the code of another attempt
		"taken too long":                func(login) { time.Sleep(AttemptLifetime + time.Second) },
		"another provider":              func(l login) { l.response.Set("iss", "https://other.example.com") },
		"access_denied":                 func(l login) { l.response.Set("error", "access_denied") },
		"another login":                 func(l login) { l.idClaims["nonce"] = "old" },
		"expected audience":             func(l login) { l.idClaims["aud"] = "shop" },
		"different provider":            func(l login) { l.idClaims["iss"] = "https://other.example.com" },
		"token is expired":              func(l login) { l.idClaims["exp"] = time.Now().Unix() - 1 },
		"signature":                     func(l login) { l.KeyFile = issuer.New(l.t).KeyFile },
		"a token that has expired":      func(l login) { l.lifetime = -time.Second },
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeProvider(t)
			response := f.begin(t, "browser")
			spoil(login{f, t, response})

			_, err := f.client.Finish(t.Context(), "browser", callback, response)
			if err == nil || failure.From(err).Code != failure.CodeAuth || !strings.Contains(failure.From(err).Why, want) {
				t.Errorf("got %v, want a refusal with %q", err, want)
			}
		})
	}
}

func TestAGrantOutlastsOutagesButNotARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeProvider(t)
		g := f.logIn(t)
		ended := make(chan error, 1)
		go func() { ended <- g.Keep(t.Context(), func(error) {}) }()

		time.Sleep(time.Hour + time.Second)
		if g.Expired() || f.issued.Load() != 31 {
			t.Fatalf("after an hour, %d tokens were issued", f.issued.Load())
		}

		for _, outage := range []fault{
			{http.StatusBadGateway, "<html>"},
			{http.StatusForbidden, "<html>"},
			{http.StatusOK, "<html>"},
			{http.StatusInternalServerError, `{"error": "unknown_error"}`},
			{http.StatusTooManyRequests, `{"error": "too_many_requests"}`},
			{http.StatusBadRequest, `{"error": "temporarily_unavailable"}`},
		} {
			f.fault.Store(&outage)
			time.Sleep(2 * lifetime)
			expired := g.Expired()

			f.fault.Store(nil)
			time.Sleep(maxRetryInterval + time.Second)
			if !expired || g.Expired() {
				t.Fatalf("%v: expired during it: %t, and after it: %t", outage, expired, g.Expired())
			}
		}

		f.fault.Store(&fault{http.StatusBadRequest, `{"error": "invalid_grant"}`})
		if err := <-ended; failure.From(err).Why != "invalid_grant" || g.Expired() {
			t.Errorf("the grant ends with %v; expired: %t", err, g.Expired())
		}
	})
}

func TestAGrantWithoutARefreshTokenEndsWithTheTokenForTheBrokers(t *testing.T) {
	for sendID, want := range map[bool]time.Duration{false: lifetime, true: time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeProvider(t)
			f.noRefresh, f.client.o.SendIDToken = true, sendID

			began := time.Now()
			err := f.logIn(t).Keep(context.Background(), nil)
			if time.Since(began) != want || !strings.Contains(failure.From(err).Why, "no refresh token") {
				t.Errorf("after %v: %v", time.Since(began), err)
			}
		})
	}
}

func TestOfflineAccessIsAskedForUnlessTheProviderLacksIt(t *testing.T) {
	for _, c := range []struct{ published, set, want string }{
		{`null`, "", "openid profile offline_access"},
		{`["openid", "offline_access"]`, "", "openid profile offline_access"},
		{`["openid", "email", "profile"]`, "", "openid profile"},
		{`["openid"]`, "offline_access", "openid offline_access"},
	} {
		f := newFakeProvider(t)
		f.published = c.published
		if c.set != "" {
			f.client.o.Scopes, _ = parseScopes(c.set)
		}

		f.begin(t, "browser")
		if got := f.asked.Get("scope"); got != c.want {
			t.Errorf("%v: the console asks for %q", c, got)
		}
	}
}

func TestARefreshFollowsTheOptionalFields(t *testing.T) {
	type edit = func(request url.Values, response map[string]any) string

	needs := func(scope, code string) edit {
		return func(request url.Values, _ map[string]any) string {
			if request.Get("scope") != scope {
				return code
			}
			return ""
		}
	}
	sets := func(field string, value any) edit {
		return func(_ url.Values, response map[string]any) string {
			response[field] = value
			return ""
		}
	}
	stranger := issuer.New(t).Sign(map[string]any{"sub": "18"})

	for name, c := range map[string]struct {
		granted string
		sendID  bool
		refresh edit
		lasts   time.Duration // or for good
		why     string
	}{
		"the scopes that were asked for": {refresh: needs("openid profile offline_access", "invalid_grant")},
		"fewer scopes":                   {granted: "kafka", refresh: needs("openid kafka", "invalid_grant")},
		"no scope":                       {refresh: needs("", "invalid_scope")},
		"no such parameter":              {refresh: needs("", "invalid_request")},
		"no new refresh token":           {refresh: sets("refresh_token", nil)},
		"no ID token":                    {refresh: sets("id_token", nil)},
		"no ID token for the brokers":    {sendID: true, refresh: sets("id_token", nil), lasts: time.Hour, why: "does not renew"},
		"another user":                   {refresh: sets("id_token", stranger), lasts: lifetime / 2, why: "another user"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeProvider(t)
			f.client.o.SendIDToken, f.edit = c.sendID, sets("scope", c.granted)
			g := f.logIn(t)

			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Hour)
			defer cancel()

			f.edit = c.refresh
			began := time.Now()
			err := g.Keep(ctx, func(error) {})

			lasted := time.Since(began).Truncate(time.Minute)
			if c.lasts == 0 && (ctx.Err() == nil || g.Expired()) {
				t.Errorf("%s: the grant ends after %v: %v", name, lasted, err)
			}
			if c.lasts > 0 && (lasted != c.lasts || !strings.Contains(failure.From(err).Why, c.why)) {
				t.Errorf("%s: the grant ends after %v: %v", name, lasted, err)
			}
		})
	}
}

func FuzzState(f *testing.F) {
	genuine := deriveAttempt("key", "browser", "1800000000-A")
	mutate.Add(f, 50, "browser", genuine.state)

	f.Fuzz(func(t *testing.T, secret, state string) {
		_, err := resumeAttempt("key", secret, state, time.Unix(1_800_000_000, 0))
		if isGenuine := secret == "browser" && state == genuine.state; isGenuine != (err == nil) {
			t.Errorf("%q with the secret %q: %v", state, secret, err)
		}
	})
}
