package app

import (
	"cmp"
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
	// Connect and SQL are the URLs of a Connect worker and a SQL server, or "".
	Connect, SQL string
}

// Environment returns what is known about the chosen cluster. Unlike Registry and Worker, it assumes no default ports.
func (a *App) Environment() (e Environment, err error) {
	t, err := a.target()
	if err != nil {
		return e, err
	}
	e = Environment{Profile: t.profile, Colour: t.colour, Connect: a.Env("KLAMM_CONNECT"), SQL: a.Env("KLAMM_SQL_SERVER")}
	if t.protect {
		e.Colour = cmp.Or(e.Colour, "red")
	}
	if choice, err := a.chooseRegistry(t); err == nil && choice.from != fromDefault {
		e.Registry = choice.properties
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
