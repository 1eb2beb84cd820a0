package app

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// registryApp returns an App with the profile p, if there is one, and a node at localhost:1 that announces a registry.
func registryApp(t *testing.T, env map[string]string, p *Profile, announced string) *App {
	t.Helper()
	env["HOME"] = t.TempDir()
	a := &App{Out: io.Discard, Err: io.Discard, Env: func(name string) string { return env[name] }, Listens: func(string) bool { return true }}
	a.Announce("localhost:1", "data", "", announced, "", "")
	if p != nil {
		all, err := a.Profiles()
		if err != nil {
			t.Fatal(err)
		}
		all.All["p"], all.Current = *p, "p"
		if err := all.Save(); err != nil {
			t.Fatal(err)
		}
	}
	return a
}

func TestChoiceOfRegistry(t *testing.T) {
	const property = "schema.registry.url=http://x.invalid"
	profile := &Profile{Brokers: []string{"localhost:1"}, Registry: "http://profile.invalid"}
	for _, c := range []struct {
		flag, variable, brokers, property string
		profile                           *Profile
		want                              string
	}{
		{"http://flag.invalid", "http://env.invalid", "", property, profile, "http://flag.invalid"},
		{"", "http://u:secret@env.invalid", "", property, profile, "http://env.invalid"},
		{"", "", "", property, profile, "http://profile.invalid"},
		{"", "", "localhost:1", property, profile, "http://x.invalid"},
		{"", "", "127.0.0.1:1", "", profile, "http://announced.invalid"},
		{"", "", "localhost:2", "", nil, defaultRegistry},
		{"", "", "localhost:2,far.invalid:2", "", nil, "no schema registry is named"},
		{"http://u:secret@flag.invalid", "", "", "", nil, "cannot be an argument"},
		{"", "", "", "basic.auth.user.info=u:secret", nil, "cannot be an argument"},
		{"", "", "", "schema.registry.bearer.auth.token=secret", nil, "cannot be an argument"},
		{"", "", "", "schema.registry.ssl.key.password=secret", nil, "cannot be an argument"},
	} {
		a := registryApp(t, map[string]string{"KLAMM_REGISTRY": c.variable}, c.profile, "http://announced.invalid")
		a.registry, a.brokers, a.properties = c.flag, c.brokers, strings.Fields(c.property)
		var got string
		if r, err := a.Registry(new(cobra.Command)); err != nil {
			got = err.Error()
		} else {
			got = r.String()
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, "secret") {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestLoginGoesOnlyToItsRegistry(t *testing.T) {
	// The only subject is the login that the server has received.
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		_, _ = io.WriteString(w, `["`+user+":"+password+`"]`)
	})
	server := httptest.NewServer(echo)
	defer server.Close()
	redirect := httptest.NewServer(http.RedirectHandler(server.URL, http.StatusFound))
	defer redirect.Close()
	t.Setenv("REGISTRY_PASSWORD", "own")
	const other, login = "http://other.invalid", "bob:env:REGISTRY_PASSWORD"
	for _, c := range []struct{ name, inProfile, announced, flag, protocol, login, want string }{
		{"profile", server.URL, "", "", "SASL_PLAINTEXT", "", "ada:cluster"},
		{"announcement", "", server.URL, "", "SASL_PLAINTEXT", "", "ada:cluster"},
		{"flag", "", other, server.URL, "SASL_PLAINTEXT", "", ":"},
		{"cluster with TLS", server.URL, "", "", "SASL_SSL", "", ":"},
		{"redirect", redirect.URL, "", "", "SASL_PLAINTEXT", "", ":"},
		{"own login", server.URL, "", "", "SASL_PLAINTEXT", login, "bob:own"},
		{"own login of another registry", other, "", server.URL, "SASL_PLAINTEXT", login, ":"},
	} {
		a := registryApp(t, map[string]string{}, &Profile{Brokers: []string{"localhost:1"}, Registry: c.inProfile, Properties: map[string]string{
			"security.protocol": c.protocol, "sasl.mechanism": "PLAIN", "sasl.username": "ada", "sasl.password": "cluster",
			"basic.auth.user.info": c.login,
		}}, c.announced)
		a.registry = c.flag
		r, err := a.Registry(new(cobra.Command))
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if got, err := r.Names(t.Context(), false); err != nil || got[0] != c.want {
			t.Errorf("%s: the registry got %v, %v; want %s", c.name, got, err, c.want)
		}
	}
}

func TestAProfileNamesTheFirstWorkerAndServerThatListens(t *testing.T) {
	profile := &Profile{
		Brokers: []string{"localhost:1"},
		Connect: "https://down.invalid:1,https://up.invalid:1,https://last.invalid:1",
		SQL:     "https://down.invalid:2,https://down.invalid:3",
	}
	env := map[string]string{}
	a := registryApp(t, env, profile, "")
	a.Listens = func(addr string) bool { return !strings.HasPrefix(addr, "down") }

	if e, err := a.Environment(); err != nil || e.Connect != "https://up.invalid:1" || e.SQL != "https://down.invalid:3" {
		t.Errorf("%+v, %v", e, err)
	}

	env["KLAMM_SQL_SERVER"] = "https://variable.invalid"
	if got := a.NamedSQLServer(); got != "https://variable.invalid" {
		t.Error(got)
	}

	a.SetConnection("localhost:2", nil)
	if got := a.namedWorker(); got != "" {
		t.Errorf("other brokers have the profile's worker %s", got)
	}
}
