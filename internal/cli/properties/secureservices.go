package properties

import (
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/secure"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service/mirror"
	"github.com/klamm/klamm/internal/service/services"
	"github.com/klamm/klamm/internal/service/sql"
)

// The usual ports of the listeners that are no service's REST API.
const adminPort, postgresPort = 9644, 5433

// allServices stands for every service in --services.
const allServices = "all"

// platform is the nodes of a secure cluster, and the services that run beside each.
type platform struct {
	nodes    []place
	services []services.Kind
}

// chooseServices parses the values of --services.
func chooseServices(c *cobra.Command, names []string) ([]services.Kind, error) {
	names = client.Map(names, strings.TrimSpace)
	for _, name := range names {
		if name != allServices && !slices.Contains(services.Names(), name) {
			return nil, app.Usage(c, "--services %s: use %s, or %s", name, strings.Join(services.Names(), ", "), allServices)
		}
	}

	isLeftOut := func(k services.Kind) bool {
		return !slices.Contains(names, k.Name) && !slices.Contains(names, allServices)
	}
	return slices.DeleteFunc(services.All(), isLeftOut), nil
}

// newPlatform chooses the ports. Those of services that do not run stay free, so that adding one later changes no other.
func newPlatform(nodes []place, kinds []services.Kind) platform {
	usual := []int{adminPort, postgresPort}
	for _, kind := range services.All() {
		if kind.DefaultURL != "" {
			usual = append(usual, usualPort(kind))
		}
	}

	assignPorts(nodes, usual)
	return platform{nodes, kinds}
}

func usualPort(kind services.Kind) int {
	u, _ := url.Parse(kind.DefaultURL) // a constant
	port, _ := strconv.Atoi(u.Port())
	return port
}

// users returns the users that have a role: the developer, and one for each service that acts for itself.
func (p platform) users() []string {
	users := []string{secure.Developer}
	for _, kind := range p.services {
		if !kind.UsersOnly {
			users = append(users, kind.Name)
		}
	}
	return users
}

// brokers returns where clients connect.
func (p platform) brokers() []string { return client.Map(p.nodes, place.addr) }

// urls returns where a service listens on each node, with commas, or "" if it does not run.
func (p platform) urls(service string) string {
	i := slices.IndexFunc(p.services, func(k services.Kind) bool { return k.Name == service })
	if i < 0 {
		return ""
	}

	return strings.Join(client.Map(p.nodes, func(n place) string { return n.url(usualPort(p.services[i])) }), ",")
}

// profile returns how klamm reaches the cluster and its services as a user.
func (p platform) profile(d *secure.Dir, user string) app.Profile {
	profile := d.Profile(user, p.brokers())
	profile.Registry = p.urls(services.Registry)
	profile.Connect = p.urls(services.Connect)
	profile.SQL = p.urls(services.SQL)
	return profile
}

// serviceSettings returns the lines for the services beside a node. sources is the directory with the secrets of mirrors,
// and data the node's.
func (p platform) serviceSettings(d *secure.Dir, n place, sources, data string) []string {
	if len(p.services) == 0 {
		return nil
	}

	lines := []string{
		"",
		"# The services serve HTTPS with the node's certificate. Each logs in as its own user, who has the role of that name.",
		nodeconfig.KeyServices + "=" + strings.Join(client.Map(p.services, func(k services.Kind) string { return k.Name }), ","),
		nodeconfig.SharedServicePrefix + "sasl.mechanism=" + secure.Mechanism,
	}

	for _, kind := range p.services {
		var own []string
		if kind.DefaultURL != "" {
			own = append(own, "listeners=https://"+n.bound(usualPort(kind)))
		}
		if !kind.UsersOnly {
			own = append(own, kind.ClientPrefix+"sasl.username="+kind.Name,
				kind.ClientPrefix+"sasl.password="+d.Password(kind.Name))
		}

		lines = append(lines, "")
		for _, line := range append(own, p.ownSettings(kind, n, sources, data)...) {
			lines = append(lines, kind.Prefix()+line)
		}
	}
	return lines
}

// ownSettings returns what one service needs besides its listener and its login, without the prefix.
func (p platform) ownSettings(kind services.Kind, n place, sources, data string) []string {
	switch kind.Name {
	case services.Connect:
		lines := []string{"rest.advertised.host.name=" + n.host}
		if urls := p.urls(services.Registry); urls != "" { // a connector may name any of them
			lines = append(lines, registryclient.KeyURL+"="+urls)
		}
		return lines

	case services.SQL:
		return []string{
			"ksql.advertised.listener=" + n.url(usualPort(kind)),
			"klamm.postgres.listener=" + n.bound(postgresPort),
			sql.KeyStateDir + "=" + filepath.Join(data, services.SQLStateDir),
		}

	case services.Mirror:
		lines := []string{mirror.KeyAllowedPaths + "=" + sources}
		providers := mirror.FileProviders()
		for _, key := range slices.Sorted(maps.Keys(providers)) {
			lines = append(lines, fmt.Sprintf("%s=%s", key, providers[key]))
		}
		return lines
	}
	return nil
}
