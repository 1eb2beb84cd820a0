package console

import (
	"cmp"
	"encoding/base64"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/decode"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/process/version"
	"github.com/klamm/klamm/internal/service/access"
)

// failedLoginDelay slows down the guessing of passwords.
const failedLoginDelay = time.Second

func loginRoutes() []route {
	return []route{
		{"GET /session", anybody, describeSession},
		{"POST /login", anybody, logIn},
		{"POST /logout", anybody, logOut},
	}
}

// sessionInfo is what the page needs before it shows anything. Until the user has logged in, it has only the first five fields.
type sessionInfo struct {
	Cluster       string `json:"cluster"`
	Colour        string `json:"colour"`
	RequiresLogin bool   `json:"requires_login"`
	LoggedIn      bool   `json:"logged_in"`
	// Clusters are all that the console has, if there are several.
	Clusters []clusterLink `json:"clusters"`

	User     string `json:"user"`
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
	found := s.sessions.find(q.http)
	if found == nil {
		return info, nil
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
	authorization := "Basic " + base64.StdEncoding.EncodeToString([]byte(body.User+":"+body.Password))
	if body.Token != "" {
		authorization = "Bearer " + strings.TrimSpace(body.Token)
	} else if strings.Contains(body.User, ":") { // the rest of the name would become a part of the password
		return nil, failure.Invalid("a user with a colon in the name cannot log in to the console")
	}
	id, err := q.console.sessions.begin(q.ctx, authorization)
	if errors.Is(err, access.ErrRejected) || errors.Is(err, access.ErrNoCredentials) {
		q.console.env.Logger.Warn("a client could not log in", "event", "login_failed",
			"listener", "console", "remote", q.http.RemoteAddr, "reason", err.Error())
		client.Sleep(q.ctx, failedLoginDelay)
		return nil, &failure.Error{Code: failure.CodeAuth, What: access.ErrRejected.Error(), Try: "check the name and the password"}
	}
	if err == nil {
		q.setCookie(id, int(sessionLifetime.Seconds()))
	}
	return nil, err
}

func logOut(q *request) (any, error) {
	if found := q.console.sessions.find(q.http); found != nil && q.console.requiresLogin() {
		q.console.sessions.end(found)
	}
	q.setCookie("", -1)
	return nil, nil
}

func (q *request) setCookie(id string, seconds int) {
	cookie := http.Cookie{
		Name: cookieName(q.http), Value: id, Path: q.console.base() + apiPrefix,
		MaxAge: seconds, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		// The browser names the origin, so this also holds behind a proxy that ends TLS.
		Secure: q.http.TLS != nil || strings.HasPrefix(q.http.Header.Get("Origin"), "https:"),
	}
	q.header.Add("Set-Cookie", cookie.String())
}
