package properties

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/secure"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/node/nodeconfig"
)

// installed is where nodes on other machines have their files.
const installed = "/etc/klamm"

// initSecure is one run of klamm init --secure.
type initSecure struct {
	app        *app.App
	dir        string
	force, dry bool
}

// place is where a node runs.
type place struct {
	id    int32
	host  string
	port  int
	names secure.Names // for its certificate
}

// addr returns where clients and other nodes connect.
func (p place) addr() string { return net.JoinHostPort(p.host, strconv.Itoa(p.port)) }

// local reports whether only this machine reaches the node.
func (p place) local() bool { return client.Loopback(p.host) }

// places parses the values of --host.
func places(c *cobra.Command, hosts []string) (all []place, err error) {
	seen := map[string]bool{}
	for i, text := range hosts {
		names := strings.Split(text, ",")
		p := place{id: int32(i + 1), host: names[0], port: nodeconfig.DefaultPort}
		if host, port, err := net.SplitHostPort(names[0]); err == nil {
			p.host = host
			if p.port, err = strconv.Atoi(port); err != nil || p.port < 1 || p.port > 65535 {
				return nil, app.Usage(c, "--host %s: the port must be a number from 1 to 65535", text)
			}
		}
		names[0] = p.host
		for _, name := range names {
			if ip := net.ParseIP(name); name == "" || strings.ContainsAny(name, " \t\n/\\=") || strings.Contains(name, ":") && ip == nil || ip != nil && ip.IsUnspecified() {
				return nil, app.Usage(c, "--host %s: %q is not the name or address of a machine", text, name)
			}
		}
		if seen[p.addr()] {
			return nil, app.Usage(c, "--host: two nodes have the address %s", p.addr())
		}
		seen[p.addr()] = true
		p.names = secure.Names{Given: names, Here: len(hosts) == 1 || p.local()}
		all = append(all, p)
	}
	return all, nil
}

// run creates the files, or renews the certificates of the nodes.
func (i *initSecure) run(c *cobra.Command, hosts []string) error {
	existing := i.nodes()
	if len(hosts) == 0 && len(existing) == 0 {
		hosts = []string{"localhost"}
	}
	nodes, err := places(c, hosts)
	if err != nil {
		return err
	}
	if i.dry {
		if len(nodes) == 0 {
			i.app.Say("would renew the certificates of %s in %s", humanize.Count(len(existing), "node"), i.dir)
			return nil
		}
		i.app.Say("would write certificates, settings for %s, the user %s and files for clients to %s", humanize.Count(len(nodes), "node"), secure.Admin, i.dir)
		return nil
	}
	d, err := secure.Open(i.dir, i.app.Time())
	if err != nil {
		return err
	}
	if len(nodes) == 0 {
		for _, id := range existing {
			ends, _, err := d.Certify(id, secure.Names{}, true)
			if err != nil {
				return err
			}
			i.app.Say("renewed the certificate of node %d in %s; it is valid until %s", id, filepath.Join(i.dir, filepath.Base(d.NodeDir(id))), ends.Format(time.DateOnly))
		}
		i.app.Say("a running node reads a new certificate by itself, once it has the file")
		return i.renewClients(d)
	}
	brokers := client.Map(nodes, func(n place) string { return n.addr() })
	for _, n := range nodes {
		if _, _, err := d.Certify(n.id, n.names, false); err != nil {
			return err
		}
		file := filepath.Join(i.dir, filepath.Base(d.NodeDir(n.id)), "server.properties")
		if _, err := os.Stat(file); err == nil && !i.force {
			i.app.Say("%s exists already, and stays as it is; --force replaces it", file)
			continue
		}
		if err := app.WriteFile(file, i.properties(d, n, brokers), 0o600); err != nil {
			return failure.Input(err, "could not write %s", file)
		}
		i.app.Say("wrote %s", file)
	}
	kept, err := d.WriteClients(brokers, i.force)
	if err != nil {
		return err
	}
	for _, k := range kept {
		i.app.Say("%s was changed by hand, and stays as it is; --force replaces it", k)
	}
	return i.next(d, nodes, brokers)
}

// renewClients writes the files for clients again if the authority has got a new certificate.
func (i *initSecure) renewClients(d *secure.Dir) error {
	if d.Superseded.IsZero() {
		return nil
	}
	clients := filepath.Join(i.dir, "clients")
	was, err := client.LoadProperties(secure.ClientFile(d.Path), nil)
	if err != nil {
		return failure.Input(err, "could not read the addresses of the brokers in %s", clients)
	}
	kept, err := d.WriteClients(client.SplitBrokers(was["bootstrap.servers"]), i.force)
	if err != nil {
		return err
	}
	i.app.Say("the authority has a new certificate, too; give all clients the new files in %s before %s, when the old one ends", clients, d.Superseded.Format(time.DateOnly))
	for _, k := range kept {
		i.app.Say("%s was changed by hand, and stays as it is; --force replaces it", k)
	}
	return nil
}

// nodes returns the ids of the nodes that have a server.properties.
func (i *initSecure) nodes() (ids []int32) {
	for id := int32(1); ; id++ {
		if _, err := os.Stat(filepath.Join(i.dir, fmt.Sprintf("node-%d", id), "server.properties")); err != nil {
			return ids
		}
		ids = append(ids, id)
	}
}

// properties returns the server.properties of a node.
func (i *initSecure) properties(d *secure.Dir, n place, brokers []string) []byte {
	listen, at, data := n.addr(), "", filepath.Join(d.NodeDir(n.id), "data")
	if !n.local() {
		listen, at, data = net.JoinHostPort("0.0.0.0", strconv.Itoa(n.port)), installed, "/var/lib/klamm"
	}
	lines := []string{
		fmt.Sprintf("# Node %d of a secure cluster, written by klamm init --secure. The file has a password, so only the node should be able to read it.", n.id),
		fmt.Sprintf("node.id=%d", n.id),
		"process.roles=broker,controller",
		"# Clients and nodes use the same listener. All of them log in.",
		"listeners=" + secure.Protocol + "://" + listen,
	}
	if !n.local() {
		lines = append(lines, "advertised.listeners="+secure.Protocol+"://"+n.addr())
	}
	if len(brokers) > 1 {
		lines = append(lines, "controller.quorum.bootstrap.servers="+strings.Join(brokers[:min(5, len(brokers))], ","))
	}
	lines = append(lines, "admin.listener="+secure.Protocol+"://"+net.JoinHostPort("127.0.0.1", strconv.Itoa(adminPort(n.port))), "log.dirs="+data, "auto.create.topics.enable=false")
	lines = append(lines, "# Once the nodes have a store, restore points include all topics.", "klamm.backup.scope=all", "")
	lines = append(lines, d.Settings(n.id, secure.Nodes, at)...)
	return []byte(strings.ReplaceAll(strings.Join(lines, "\n"), `\`, `\\`) + "\n")
}

// adminPort returns the port of a node's admin listener, which is as far from the usual one as the port for clients.
func adminPort(port int) int {
	const usual = 9644
	if own := port + usual - nodeconfig.DefaultPort; own < 65536 {
		return own
	}
	return port - 1
}

// next saves a profile, and says what to do with the files.
func (i *initSecure) next(d *secure.Dir, nodes []place, brokers []string) error {
	a := i.app
	for _, c := range secure.Clients() {
		a.Say("%s is for %s", filepath.Join(i.dir, "clients", c.File), c.Kinds)
	}
	all, err := a.Profiles()
	if err != nil {
		return err
	}
	name := strings.Map(func(r rune) rune {
		if strings.ContainsRune(" \t\n/", r) {
			return '-'
		}
		return r
	}, filepath.Base(d.Path))
	was, exists := all.All[name]
	switch now := d.Profile(brokers); {
	case all.Path() == "" || exists && reflect.DeepEqual(was, now):
	case exists && !i.force:
		a.Say("profile %s exists already, and stays as it is; --force replaces it", name)
	default:
		all.All[name] = now
		if err := all.Save(); err != nil {
			return err
		}
		a.Say("created profile %s", name)
	}
	if d.New {
		a.Say("the password of user %s is %s, which is also in %s", secure.Admin, d.Password(secure.Admin), filepath.Join(i.dir, "clients", "password"))
	}
	for _, n := range nodes {
		dir := filepath.Join(i.dir, filepath.Base(d.NodeDir(n.id)))
		if n.local() {
			a.Say("next: klamm server --config %s", filepath.Join(dir, "server.properties"))
		} else {
			a.Say("next: copy the files in %s to %s on %s, and run klamm server --config %s/server.properties there", dir, installed, n.host, installed)
		}
	}
	a.Say("then: klamm cluster info --profile %s", name)
	return nil
}
