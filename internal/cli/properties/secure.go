package properties

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/cli/secure"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service/services"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// installed is where nodes on other machines have their files.
const installed = "/etc/klamm"

// initSecure is one run of klamm init --secure.
type initSecure struct {
	app        *app.App
	dir        string
	force, dry bool
	services   []string // as the flag has them
	tier       string   // the directory of the store, or ""
	overrides  []string // more lines for each node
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

	kinds, err := chooseServices(c, i.services)
	if err != nil {
		return err
	}
	if err := i.checkSettings(c, len(nodes) > 0); err != nil {
		return err
	}

	p := newPlatform(nodes, kinds)
	switch {
	case i.dry && len(nodes) == 0:
		i.app.Say("would renew the certificates of %s in %s", humanize.Count(len(existing), "node"), i.dir)
		return nil
	case i.dry:
		i.app.Say("would write certificates, settings for %s, the users %s, and files for clients to %s",
			humanize.Count(len(nodes), "node"), strings.Join(append([]string{secure.Admin}, p.users()...), ", "), i.dir)
		return nil
	}

	d, err := secure.Open(i.dir, i.app.Time())
	if err != nil {
		return err
	}
	if len(nodes) == 0 {
		return i.renew(d, existing)
	}
	return i.create(d, p)
}

// checkSettings refuses flags that would have no effect, or give a file that no node starts with.
func (i *initSecure) checkSettings(c *cobra.Command, writesNodes bool) error {
	if !writesNodes && (len(i.services) > 0 || i.tier != "" || len(i.overrides) > 0) {
		return app.Usage(c, "%s has nodes already; to change their settings, name all with --host, and add --force", i.dir)
	}

	for _, override := range i.overrides {
		key, _, found := strings.Cut(override, "=")
		if !found || strings.ContainsAny(override, "\r\n") {
			return app.Usage(c, "--override %q: write key=value in one line, such as num.partitions=6", override)
		}
		if key = strings.TrimSpace(key); !nodeconfig.IsKey(keys(), key) {
			return app.Usage(c, "--override: a node has no key %s; klamm config init --all lists them", key)
		}
	}
	return nodefile.RefuseSecrets(c, i.overrides, "a reference such as ${file:PATH:KEY}, or a variable KAFKA_... for the node")
}

// renew renews the certificates of some nodes.
func (i *initSecure) renew(d *secure.Dir, nodes []int32) error {
	for _, id := range nodes {
		ends, _, err := d.Certify(id, secure.Names{}, true)
		if err != nil {
			return err
		}
		i.app.Say("renewed the certificate of node %d in %s; it is valid until %s", id, i.shown(d, d.NodeDir(id)),
			ends.Format(time.DateOnly))
	}

	i.app.Say("a running node reads a new certificate by itself, once it has the file")
	return i.renewClients(d)
}

// create writes the files that are missing.
func (i *initSecure) create(d *secure.Dir, p platform) error {
	hadNodes := len(i.nodes()) > 0

	var lateUsers []string // a cluster that has started before lacks them
	for _, user := range p.users() {
		isNew, err := d.Enroll(user)
		if err != nil {
			return err
		}
		if isNew && hadNodes {
			lateUsers = append(lateUsers, user)
		}
	}

	if err := i.createTier(p); err != nil {
		return err
	}
	for _, n := range p.nodes {
		if err := i.createNode(d, p, n); err != nil {
			return err
		}
	}

	kept, err := d.WriteClients(p.brokers(), i.force)
	if err != nil {
		return err
	}
	for _, k := range kept {
		i.app.Say("%s was changed by hand, and stays as it is; --force replaces it", k)
	}
	return i.next(d, p, lateUsers)
}

// createTier makes the path of --tier absolute, and creates the directory if the nodes run on this machine.
func (i *initSecure) createTier(p platform) (err error) {
	if i.tier == "" {
		return nil
	}

	if i.tier, err = filepath.Abs(i.tier); err == nil && slices.ContainsFunc(p.nodes, place.local) {
		err = os.MkdirAll(i.tier, 0o700)
	}
	if err != nil {
		return failure.Input(err, "could not create the directory of --tier")
	}
	return nil
}

func (i *initSecure) createNode(d *secure.Dir, p platform, n place) error {
	if _, _, err := d.Certify(n.id, n.names, false); err != nil {
		return err
	}

	file := filepath.Join(i.shown(d, d.NodeDir(n.id)), "server.properties")
	if _, err := os.Stat(file); err == nil && !i.force {
		i.app.Say("%s exists already, and stays as it is; --force replaces it", file)
		return nil
	}
	if err := app.WriteFile(file, i.properties(d, p, n), 0o600); err != nil {
		return failure.Input(err, "could not write %s", file)
	}

	i.app.Say("wrote %s", file)
	return nil
}

// shown returns a path in the directory as the user has written that.
func (i *initSecure) shown(d *secure.Dir, path string) string {
	return filepath.Join(i.dir, strings.TrimPrefix(path, d.Path))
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
func (i *initSecure) properties(d *secure.Dir, p platform, n place) []byte {
	files := d.NodeDir(n.id)
	data := filepath.Join(files, "data")
	if !n.local() {
		files, data = installed, "/var/lib/klamm"
	}

	lines := []string{
		fmt.Sprintf("# Node %d of a secure cluster, written by klamm init --secure.", n.id),
		"# The file has passwords, so only the node should be able to read it.",
		fmt.Sprintf("node.id=%d", n.id),
		"process.roles=broker,controller",
		"# Clients and nodes use the same listener. All of them log in.",
		"listeners=" + secure.Protocol + "://" + n.bound(nodeconfig.DefaultPort),
	}
	if !n.local() {
		lines = append(lines, "advertised.listeners="+secure.Protocol+"://"+n.addr())
	}
	if brokers := p.brokers(); len(brokers) > 1 {
		lines = append(lines, "controller.quorum.bootstrap.servers="+strings.Join(brokers[:min(5, len(brokers))], ","))
	}

	lines = append(lines,
		"admin.listener="+secure.Protocol+"://"+n.private(adminPort),
		"log.dirs="+data,
		"auto.create.topics.enable=false",
	)
	if i.tier != "" {
		lines = append(lines, objectstore.KeyEnable+"=true", objectstore.KeyRoot+"="+i.tier)
	}

	lines = slices.Concat(lines, []string{""}, d.Settings(n.id, secure.Nodes, files),
		p.serviceSettings(d, n, sourcesDir(d, n), data))
	if len(i.overrides) > 0 {
		lines = slices.Concat(lines, []string{"", "# From --override. If a key is repeated, the last value wins."}, i.overrides)
	}
	return []byte(strings.ReplaceAll(strings.Join(lines, "\n"), `\`, `\\`) + "\n")
}

// sourcesDir returns where mirrors find the secrets of their sources. They may use nothing in the directory with the authority.
func sourcesDir(d *secure.Dir, n place) string {
	if n.local() {
		return d.Path + "-sources"
	}
	return installed + "/sources"
}

// next saves the profiles, and says what to do with the files.
func (i *initSecure) next(d *secure.Dir, p platform, lateUsers []string) error {
	a := i.app
	for _, c := range secure.Clients() {
		a.Say("%s is for %s", filepath.Join(i.dir, secure.Developer, c.File), c.Kinds)
	}
	a.Say("these log in as %s, who changes no users, ACLs or nodes; those in %s log in as the super user %s",
		secure.Developer, filepath.Join(i.dir, "clients"), secure.Admin)

	name := strings.Map(func(r rune) rune {
		if strings.ContainsRune(" \t\n/", r) {
			return '-'
		}
		return r
	}, filepath.Base(d.Path))
	if err := i.saveProfile(name, p.profile(d, secure.Admin)); err != nil {
		return err
	}
	if err := i.saveProfile(name+"-"+secure.Developer, p.profile(d, secure.Developer)); err != nil {
		return err
	}

	if d.New {
		a.Say("the password of user %s is %s, which is also in %s", secure.Admin, d.Password(secure.Admin),
			i.shown(d, d.PasswordFile(secure.Admin)))
	}
	for _, user := range lateUsers {
		a.Say("if the cluster has run before: klamm user add %[1]s --password file:%[2]s --profile %[3]s && "+
			"klamm acl grant %[1]s --role %[1]s --profile %[3]s", user, i.shown(d, d.PasswordFile(user)), name)
	}

	if slices.Contains(p.users(), services.Mirror) {
		a.Say("mirrors read the passwords and certificates of their sources from %s", sourcesDir(d, p.nodes[0]))
	}

	for _, n := range p.nodes {
		dir := i.shown(d, d.NodeDir(n.id))
		if n.local() {
			a.Say("next: klamm server --config %s", filepath.Join(dir, "server.properties"))
		} else {
			a.Say("next: copy the files in %s to %s on %s, and run klamm server --config %s/server.properties there",
				dir, installed, n.host, installed)
		}
	}
	a.Say("then: klamm cluster info --profile %s", name)
	if urls := p.urls(services.Console); urls != "" {
		a.Say("the console is at %s", strings.ReplaceAll(urls, ",", ", "))
	}
	return nil
}

// saveProfile saves a profile, unless another one has its name.
func (i *initSecure) saveProfile(name string, profile app.Profile) error {
	all, err := i.app.Profiles()
	if err != nil {
		return err
	}

	switch was, exists := all.All[name]; {
	case all.Path() == "" || exists && reflect.DeepEqual(was, profile):
		return nil
	case exists && !i.force:
		i.app.Say("profile %s exists already, and stays as it is; --force replaces it", name)
		return nil
	}

	all.All[name] = profile
	if err := all.Save(); err != nil {
		return err
	}

	i.app.Say("created profile %s", name)
	return nil
}
