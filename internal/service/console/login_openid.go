package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/console/openid"
)

// callbackPath is where the provider sends the browser back to. It is a view of the page, which then posts the
// response. So no route of the API has to accept a request from another site, and all cookies can be strict.
const callbackPath = "/login/callback"

// openProvider sets the site's provider, if the options have one.
func (s *site) openProvider() (err error) {
	if !s.o.OpenID.IsSet() {
		return nil
	}
	if s.logins == nil {
		return fmt.Errorf("%s: the console acts with each user's token, and these brokers check no logins; "+
			"connect it to a listener with SASL and OAUTHBEARER", openid.KeyIssuer)
	}

	if u, err := url.Parse(s.o.OpenID.Issuer); err == nil && u.Scheme == "http" && !client.Loopback(u.Hostname()) {
		s.env.Logger.Warn("tokens come from the login provider unencrypted; use https", "event", "service_without_tls",
			"url", u.String())
	}

	s.provider, err = openid.New(s.o.OpenID)
	return err
}

// beginOpenID returns the URL of the provider's login page.
func beginOpenID(q *request) (any, error) {
	if q.console.provider == nil {
		return nil, errNoProvider()
	}

	secret := cmp.Or(cookieOf(q.http, attemptCookie), rand.Text()) // another tab may be logging in too
	address, err := q.console.provider.Begin(q.ctx, secret, q.callbackURL())
	if err != nil {
		return nil, q.concludeLogin(&session{method: byOpenID}, err)
	}

	q.setCookie(attemptCookie, secret, int(openid.AttemptLifetime.Seconds()))
	return map[string]string{"url": address}, nil
}

// finishOpenID takes the query with which the browser has returned from the provider.
func finishOpenID(q *request) (any, error) {
	if q.console.provider == nil {
		return nil, errNoProvider()
	}

	var body struct{ Query string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	response, _ := url.ParseQuery(body.Query) // what is left of a malformed one is checked like any other

	fresh := &session{method: byOpenID}
	grant, err := q.console.provider.Finish(q.ctx, cookieOf(q.http, attemptCookie), q.callbackURL(), response)
	if err == nil {
		fresh.grant, fresh.user = grant, grant.Name
		err = q.console.sessions.admit(q.ctx, fresh)
	}
	return nil, q.concludeLogin(fresh, err)
}

// callbackURL returns the callback as the browser reaches it. The provider accepts only one that is registered there.
func (q *request) callbackURL() string {
	origin := q.http.Header.Get("Origin")
	switch {
	case strings.HasPrefix(origin, "http"):
	case q.http.TLS != nil:
		origin = "https://" + q.http.Host
	default:
		origin = "http://" + q.http.Host
	}

	return origin + q.console.base() + callbackPath
}

// keepFresh refreshes the token of a session until the session ends, or ends it because the login no longer holds.
func (s *sessions) keepFresh(which *session) {
	ctx, stop := context.WithCancelCause(which.alive)
	defer stop(nil)

	failing := false
	stop(which.grant.Keep(ctx, func(outage error) {
		if outage != nil && !failing {
			s.log.Warn("could not refresh a session of the console", "event", "console_refresh_failed",
				"user", which.user, "error", outage)
		}

		failing = outage != nil
		if !failing {
			if err := s.followToken(ctx, which); err != nil {
				stop(err)
			}
		}
	}))

	if which.alive.Err() == nil {
		s.log.Info("a session of the console has ended", "event", "console_session_ended",
			"user", which.user, "reason", context.Cause(ctx).Error())
		s.end(which)
	}
}

// followToken asks the brokers about a session's new token. An error means that the session must end.
func (s *sessions) followToken(ctx context.Context, which *session) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	if _, err := s.check(ctx, which.credentials()); errors.Is(err, access.ErrRejected) {
		return err
	}

	old := which.identity
	now, err := identify(ctx, which.config)
	if err != nil || now.Principal == "" {
		return nil // open connections take the token when theirs expires
	}
	if old.Principal != "" && now.Principal != old.Principal {
		return fmt.Errorf("the new token belongs to %s", now.Principal)
	}

	which.identity = now
	if !slices.Equal(now.Groups, old.Groups) {
		s.reconnect(which)
	}
	return nil
}

// reconnect makes a session's next request open new connections, because the old ones have the old token's rights.
// Streams end at once, and other requests may finish.
func (s *sessions) reconnect(which *session) {
	old := which.retireClient()
	if old == nil {
		return
	}

	s.running.Go(func() {
		client.Sleep(which.alive, changeTimeout)
		old.Close()
	})
}

func errNoProvider() error {
	return &failure.Error{Code: failure.CodeNotHere, What: "this console has no login provider", Try: "set " + openid.KeyIssuer}
}

func errTokenExpired() error {
	return &failure.Error{
		Code: failure.CodeUnreachable,
		What: "the login provider is not available",
		Why:  "your token has expired, and the session continues when the provider has renewed it",
	}
}
