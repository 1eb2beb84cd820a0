package convert_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/registryclient"
)

func TestOnlyTheWorkersRegistryGetsTheWorkersLogin(t *testing.T) {
	users := make(chan string, 1)
	registry := func() string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			user, _, _ := r.BasicAuth()
			users <- user
			_, _ = io.WriteString(w, `["AVRO"]`)
		}))
		t.Cleanup(server.Close)
		return server.URL
	}

	first, second, other := registry(), registry(), registry()
	home := convert.HomeRegistry{URLs: []string{first, second}, Connection: func() (registryclient.Options, error) {
		return registryclient.Options{User: "worker", Password: "secret"}, nil
	}}

	for _, c := range []struct{ url, login, want string }{
		{"", "", "worker"},
		{second + "/", "", "worker"},
		{"", "own:password", "own"},
		{other, "", ""},
		{first + "," + other, "", ""},
	} {
		properties := map[string]string{registryclient.KeyURL: c.url, registryclient.KeyLogin: c.login}
		converter, err := home.Configure("AvroConverter", properties, false)
		if err == nil {
			err = convert.CheckRegistry(t.Context(), converter.Converter)
		}
		if err != nil {
			t.Fatal(err)
		}

		if got := <-users; got != c.want {
			t.Errorf("%+v: the registry has seen %q", c, got)
		}
	}
}
