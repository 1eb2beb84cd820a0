package console

import (
	"cmp"
	"encoding/base64"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/decode"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/process/version"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/console/openid"
)

// failedLoginDelay slows down the guessing of passwords.
const failedLoginDelay = time.Second

// The ways to log in.
const (
	byPassword = "password"
	byToken    = "token"
	byOpenID   = "oidc"
)

// The cookies of a session, and of logins that have begun at the provider.
const (
	sessionCookie = "klamm_session"
	attemptCookie = "klamm_login"
)

func loginRoutes() []route {
	return []route{
		{"GET /session", anybody, describeSession},
		{"POST /login", anybody, logIn},
		{"POST /login/begin", anybody, beginOpenID},
		{"POST /login/finish", anybody, finishOpenID},
		{"POST /logout", anybody, logOut},
	}
}

// sessionInfo is what the page needs before it shows anything. Until the user has logged in, it has only the first block.
type sessionInfo struct {
	Cluster       string `json:"cluster"`
	Colour        string `json:"colour"`
	RequiresLogin bool   `json:"requires_login"`
	LoggedIn      bool   `json:"logged_in"`
	// OpenID says that users can log in at a provider, and Ended that this browser's session is over.
	OpenID bool `json:"openid"`
	Ended  bool `json:"ended"`
	// OpenIDRequired says that they cannot log in otherwise.
	OpenIDRequired bool `json:"openid_required"`
	// Clusters are all that the console has, if there are several.
	Clusters []clusterLink `json:"clusters"`

	User string `json:"user"`
	// Person is the provider's name for the user, whose principal may be a number.
	Person   string `json:"person"`
	Brokers  string `json:"brokers"`
	ReadOnly bool   `json:"read_only"`
	Version  string `json:"version"`
	// The URLs of the other services, for the commands that the page shows. They are empty for those that are off.
	Registry string `json:"registry"`
	Connect  string `json:"connect"`
	SQL      string `json:"sql"`
	// Formats can decode keys and values without a schema id. Descriptors is the file with the Protobuf types.
	Formats     []string `json:"formats"`
	Descriptors string   `json:"descriptors"`
}

// clusterLink leads to the console of a cluster.
type clusterLink struct {
	Name string `json:"name"`
	Path string `json:"path"`
}

// clusterLinks has only the names from the configuration, because strangers see it too.
func (s *Service) clusterLinks() []clusterLink {
	if len(s.sites) == 1 {
		return nil
	}

	return client.Map(s.sites, func(one *site) clusterLink { return clusterLink{cmp.Or(one.o.Name, "default"), one.base()} })
}

func describeSession(q *request) (any, error) {
	s := q.console
	info := sessionInfo{Cluster: cmp.Or(s.o.Name, "the cluster"), Colour: s.o.Colour, RequiresLogin: s.requiresLogin()}
	info.Clusters = s.service.clusterLinks()
	info.OpenID, info.OpenIDRequired = s.provider != nil, s.o.OpenID.Required

	found := s.sessions.find(q.http)
	if found == nil {
		info.Ended = cookieOf(q.http, sessionCookie) != ""
		return info, nil
	}
	info.Person = found.person
	if found.grant != nil {
		info.Person = found.grant.Name
	}

	info.LoggedIn, info.User, info.ReadOnly, info.Version = true, found.user, s.o.ReadOnly, version.Current
	info.Brokers = strings.Join(s.brokers, ",")
	first, _, _ := strings.Cut(info.Brokers, ",")
	info.Cluster = cmp.Or(s.o.Name, first)
	info.Registry, info.Connect, info.SQL = s.o.Registry[registryclient.KeyURL], s.o.ConnectURL, s.o.SQLURL
	if strings.Contains(info.Registry, "@") { // it has a password
		info.Registry = "URL"
	}

	info.Formats, info.Descriptors = decode.Names(), s.o.Descriptors
	for _, message := range s.descriptors.Messages() {
		info.Formats = append(info.Formats, decode.ProtobufPrefix+message)
	}
	return info, nil
}

func logIn(q *request) (any, error) {
	var body struct{ User, Password, Token string }
	if err := q.decode(&body); err != nil || !q.console.requiresLogin() {
		return nil, err
	}

	fresh := &session{method: byPassword, user: body.User}
	fresh.authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(body.User+":"+body.Password))
	if body.Token != "" {
		fresh = &session{method: byToken, authorization: "Bearer " + strings.TrimSpace(body.Token)}
	}

	// The cache would still accept a user who was just deleted, or her old password.
	q.console.sessions.logins.Forget(fresh.authorization)
	return nil, q.concludeLogin(fresh, q.admit(fresh))
}

// admit checks a password or a token.
func (q *request) admit(fresh *session) error {
	if q.console.o.OpenID.Required {
		return &failure.Error{
			Code: failure.CodeAuth,
			What: "this console takes no passwords or tokens",
			Why:  openid.KeyRequired + " is true",
			Try:  "log in with single sign-on",
		}
	}

	if strings.Contains(fresh.user, ":") { // the rest of the name would become a part of the password
		return failure.Invalid("a user with a colon in the name cannot log in to the console")
	}
	return q.console.sessions.admit(q.ctx, fresh)
}

// concludeLogin is where every login succeeds or fails. It begins the session unless there is an error, and returns
// what the user is told. After an error, the session has only its method, and perhaps the name that was claimed.
func (q *request) concludeLogin(fresh *session, err error) error {
	q.auditSession("login", fresh, err)
	if err == nil {
		q.setCookie(sessionCookie, q.console.sessions.begin(fresh), int(sessionLifetime.Seconds()))
		return nil
	}

	q.console.env.Logger.Warn("a client could not log in", "event", "login_failed",
		"listener", "console", "mechanism", fresh.method, "remote", q.http.RemoteAddr, "reason", err.Error())
	if !errors.Is(err, access.ErrRejected) && !errors.Is(err, access.ErrNoCredentials) {
		return err
	}

	client.Sleep(q.ctx, failedLoginDelay)
	rejected := &failure.Error{Code: failure.CodeAuth, What: access.ErrRejected.Error(), Try: "check the name and the password"}
	if fresh.method != byPassword {
		rejected.Why = "the brokers need OAUTHBEARER, and a JWT that has not expired, " +
			"with the issuer and the audience that they expect"
		rejected.Try = "look for the event login_failed in a broker's log, which has the reason"
	}
	return rejected
}

func logOut(q *request) (any, error) {
	q.setCookie(sessionCookie, "", -1)
	found := q.console.sessions.find(q.http)
	if found == nil || !q.console.requiresLogin() {
		return nil, nil
	}

	q.auditSession("logout", found, nil)
	q.console.sessions.end(found)
	if found.grant != nil {
		found.grant.Revoke(q.ctx)
	}
	return nil, nil
}

// cookieName adds the port to a name, because browsers send a cookie to every port of a host.
func cookieName(r *http.Request, name string) string {
	_, port, _ := net.SplitHostPort(r.Host)
	return name + port
}

// cookieOf returns the value of a cookie, or "".
func cookieOf(r *http.Request, name string) string {
	cookie, err := r.Cookie(cookieName(r, name))
	if err != nil {
		return ""
	}

	return cookie.Value
}

func (q *request) setCookie(name, value string, seconds int) {
	cookie := http.Cookie{
		Name: cookieName(q.http, name), Value: value, Path: q.console.base() + apiPrefix,
		MaxAge: seconds, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		// The browser names the origin, so this also holds behind a proxy that ends TLS.
		Secure: q.http.TLS != nil || strings.HasPrefix(q.http.Header.Get("Origin"), "https:"),
	}
	q.header.Add("Set-Cookie", cookie.String())
}
