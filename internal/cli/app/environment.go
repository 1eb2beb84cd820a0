package app

import (
	"cmp"
	"net/url"
	"slices"
)

// Environment is what the user's profile, variables and local nodes say about a cluster, besides how to connect to it.
type Environment struct {
	// Profile is the name of the profile in use, or "".
	Profile string
	// Colour is the profile's colour, and red for a protected profile without one.
	Colour string
	// Registry holds the properties of the schema registry by the names of client.RegistryProperty. It is nil if none is named.
	Registry map[string]string
	// OwnRegistry says that the profile or the local node names that registry, so that it may get the cluster's login.
	OwnRegistry bool
	// Connect and SQL are the URLs of a Connect worker and a SQL server, or "".
	Connect, SQL string
}

// Environment returns what is known about the chosen cluster. Unlike Registry and Worker, it assumes no default ports.
func (a *App) Environment() (e Environment, err error) {
	t, err := a.target()
	if err != nil {
		return e, err
	}
	e = Environment{Profile: t.profile, Colour: t.colour, Connect: a.namedWorker(), SQL: a.NamedSQLServer()}
	if t.protect {
		e.Colour = cmp.Or(e.Colour, "red")
	}
	if choice, err := a.chooseRegistry(t); err == nil && choice.from != fromDefault {
		e.Registry = choice.properties
		e.OwnRegistry = choice.sameCluster
	}
	for _, n := range a.localNodes() {
		if slices.ContainsFunc(t.addrs, func(addr string) bool { return sameLocal(n.Addr, addr) }) {
			e.Connect, e.SQL = cmp.Or(e.Connect, n.Connect), cmp.Or(e.SQL, n.SQL)
		}
	}
	return e, nil
}

// SQLServer returns the URL of the cluster's SQL server as Environment knows it, or "".
func (a *App) SQLServer() string {
	known, _ := a.Environment() // connecting to the cluster reports the same error
	return known.SQL
}

// NamedSQLServer returns the URL of the SQL server that the variable or the profile names, or "".
func (a *App) NamedSQLServer() string {
	return a.namedService("KLAMM_SQL_SERVER", func(t *target) []string { return t.sqlServers })
}

// namedWorker is like NamedSQLServer for a Connect worker.
func (a *App) namedWorker() string {
	return a.namedService("KLAMM_CONNECT", func(t *target) []string { return t.workers })
}

// namedService returns the value of a variable, or else the first of the profile's URLs at which a service listens.
func (a *App) namedService(variable string, inProfile func(*target) []string) string {
	if named := a.Env(variable); named != "" {
		return named
	}

	t, err := a.target()
	if err != nil || len(inProfile(t)) == 0 { // connecting to the cluster reports the same error
		return ""
	}

	// The last one needs no test: if it is down too, the request says so.
	urls := inProfile(t)
	for _, text := range urls[:len(urls)-1] {
		if u, err := url.Parse(text); err == nil && a.listens(u.Host) {
			return text
		}
	}
	return urls[len(urls)-1]
}
