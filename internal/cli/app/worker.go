package app

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/client/failure"
)

// defaultWorker is the URL at which klamm dev runs its Connect worker by default.
const defaultWorker = "http://localhost:8083"

// WorkerFlag adds --url to a command that uses a Connect worker.
func WorkerFlag(c *cobra.Command) {
	c.Flags().String("url", "", "URL of a Connect worker (env KLAMM_CONNECT; default: from the profile or klamm dev)")
}

// Worker returns the URL of the Connect worker to use, and a client for it. The client has the cluster's login if the user or the
// cluster's own node named the worker.
func (a *App) Worker(c *cobra.Command) (string, *http.Client, error) {
	flag, _ := c.Flags().GetString("url") // WorkerFlag has added it
	named := flag
	if named == "" {
		named = a.namedWorker()
	}
	if u, err := url.Parse(named); named != "" && (err != nil || u.Host == "" || u.User != nil || !strings.HasPrefix(u.Scheme, "http")) {
		return "", nil, Usage(c, "the worker's URL must look like %s, without a login; the cluster's login is used", defaultWorker)
	}
	if named != "" {
		web, err := a.ServiceClient()
		return strings.TrimRight(named, "/"), web, err
	}
	t, err := a.target()
	if err != nil {
		return "", nil, err
	}
	for _, n := range a.localNodes() {
		if slices.ContainsFunc(t.addrs, func(addr string) bool { return sameLocal(n.Addr, addr) }) {
			named = cmp.Or(named, n.Connect)
		}
	}
	switch {
	case named != "":
		return strings.TrimRight(named, "/"), t.conn.HTTPClient(), nil
	case slices.ContainsFunc(t.addrs, isRemote):
		return "", nil, &failure.Error{
			Code: failure.CodeUsage, What: "no Connect worker is named for " + t.String(),
			Try: "--url URL, export KLAMM_CONNECT=URL, or a profile with a worker",
		}
	}
	return defaultWorker, &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, nil
}

// ServiceClient returns a client with the cluster's login, for a service whose URL the user has named.
func (a *App) ServiceClient() (*http.Client, error) {
	t, err := a.target()
	if err != nil { // it does not matter which of several local nodes is meant
		a.SetDefaultBroker(DefaultBroker, "the default")
		if t, err = a.target(); err != nil {
			return nil, err
		}
	}
	return t.conn.HTTPClient(), nil
}

// HasLocalSQLServer reports whether the cluster is a node on this machine that has announced a SQL server.
func (a *App) HasLocalSQLServer() bool {
	t, err := a.target()
	return err == nil && slices.ContainsFunc(a.localNodes(), func(n localNode) bool {
		return n.SQL != "" && slices.ContainsFunc(t.addrs, func(addr string) bool { return sameLocal(n.Addr, addr) })
	})
}
