package properties

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/config"
	javaprops "github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/jaas"
)

// farewell says why a key that Kafka has removed is not needed.
func farewell(key string) string {
	for _, f := range []struct{ keys, why string }{ // names or their beginnings
		{"zookeeper.", "ZooKeeper is not needed; a node stores the metadata itself"},
		{"password.encoder.", "it protected secrets in ZooKeeper, which is not needed"},
		{"controlled.shutdown.", "a shutdown is always controlled"},
		{"quota.", "since Kafka 3.0, default quotas are set at run time"},
		{"inter.broker.protocol.version log.message.format.version message.format.version", "a node supports all protocol versions, and stores one message format"},
		{"log.message.downconversion.enable message.downconversion.enable", "old clients always receive the format that they support"},
		{"log.message.timestamp.difference.max.ms", "it is now two keys: log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms"},
		{"broker.id.generation.enable reserved.broker.max.id", "node.id must always be set"},
		{"host.name port advertised.host.name advertised.port", "listeners and advertised.listeners replace it"},
		{"control.plane.listener.name", "controller.listener.names replaces it"},
		{"delegation.token.master.key", "it is now delegation.token.secret.key"},
		{"offsets.commit.required.acks", "a commit always waits for all in-sync replicas"},
		{"leader.imbalance.per.broker.percentage auto.include.jmx.reporter", "only Kafka's Java controller used it"},
	} {
		if slices.ContainsFunc(strings.Fields(f.keys), func(k string) bool { return strings.HasPrefix(key, k) }) {
			return f.why
		}
	}
	return "Kafka has removed it, and Klamm does not need it"
}

// change is what happens to one key.
type change struct {
	Line   int    `json:"line"`
	Key    string `json:"key"`
	Result string `json:"result"` // kept, changed, renamed, dropped, added, or refused
	Text   string `json:"text"`
}

// migrate returns klamm config migrate.
func migrate(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "migrate FILE", Short: "Convert a server.properties from Kafka 2.x to 4.x", Args: app.Exactly("FILE"),
		Example: `  klamm config migrate kafka/server.properties > server.properties
  klamm config migrate kafka/server.properties --report          # only show what would change
  klamm config migrate kafka/server.properties --controllers k1:9093,k2:9093,k3:9093 --jaas kafka_server_jaas.conf > server.properties`,
		Long: `Convert a server.properties from Kafka 2.x to 4.x into one for Klamm. The new file goes to standard
output, and what happened to each setting to standard error. Settings that are no longer needed become
comments that say why.

If the file names the controllers of a cluster, the new one is for a node of a cluster. A file for ZooKeeper
names none, so add --controllers, or the new file is for a single node. --jaas adds the credentials in a
separate JAAS file.`,
	}
	form := app.OutputFlag(c)
	report := c.Flags().Bool("report", false, "print what would happen to each setting instead of the new file")
	controllers := c.Flags().String("controllers", "", "make it a node of a new cluster with these controllers, as host:port,host:port,host:port")
	jaasFile := c.Flags().String("jaas", "", "file with the credentials of the old broker, which java.security.auth.login.config names")
	c.RunE = func(c *cobra.Command, args []string) error {
		data, err := nodefile.ReadFile(args[0], "the path of the Kafka broker's server.properties, which is usually in its config directory")
		if err != nil {
			return err
		}
		m := &migration{file: args[0], keys: keys(), controllers: *controllers, rewrites: map[string]rewrite{}, replaced: map[string]string{}}
		if *jaasFile != "" {
			if m.sections, err = jaas.ReadFile(*jaasFile, nil); err != nil {
				return failure.Input(err, "could not read the logins in %s", *jaasFile)
			}
		}
		if err := m.run(data); err != nil {
			if f := new(failure.Error); errors.As(err, &f) {
				return f
			}
			return failure.Input(err, "%s is not a server.properties", args[0])
		}
		list := app.List[change]{
			Items: m.changes,
			ID:    func(c change) string { return c.Key },
			Columns: []app.Column[change]{
				{Name: "line", Text: func(c change) string {
					if c.Line == 0 {
						return "-"
					}
					return fmt.Sprint(c.Line)
				}},
				{Name: "key"}, {Name: "result"}, {Name: "text"},
			},
		}
		if *report {
			if err := app.PrintList(a, form, list); err != nil {
				return err
			}
		} else {
			if _, err := a.Out.Write(m.out.Bytes()); err != nil {
				return err
			}
			if !a.Quiet() {
				t := app.NewTable(a.Err)
				for _, c := range m.changes {
					place := args[0]
					if c.Line > 0 {
						place += fmt.Sprintf(":%d", c.Line)
					}
					t.Row(place, c.Key, c.Result, humanize.OrDash(c.Text))
				}
				_ = t.Flush()
			}
		}
		return m.verdict()
	}
	return c
}

// migration is one run of migrate.
type migration struct {
	file    string
	keys    *config.Set
	set     map[string]string // of the old file, by key
	props   []javaprops.Entry // of the old file
	unheard bool              // the old listeners are refused, and so is every key that names one of them

	controllers string             // of the new cluster, if the command line names them
	sections    jaas.File          // the logins of a JAAS file
	rewrites    map[string]rewrite // by key
	extras      []string           // the keys of rewrites that the old file lacks
	replaced    map[string]string  // by key of the old file: why the new one must not have it
	written     []string           // keys of the new file
	out         bytes.Buffer
	changes     []change
}

// run converts the old file line by line.
func (m *migration) run(data []byte) error {
	file, err := javaprops.Parse(m.file, data)
	if err != nil {
		return err
	}
	props, lines := file.Entries, file.Lines
	m.set, m.props = map[string]string{}, props
	at := map[int]javaprops.Entry{}
	for _, p := range props {
		m.set[p.Key] = p.Value
		at[p.Line] = p
	}
	for _, p := range props {
		if p.Key == "listeners" {
			m.unheard = m.refused(p) != ""
		}
	}
	if !m.unheard {
		if err := m.arrange(); err != nil {
			return err
		}
		m.logins()
	}
	fmt.Fprintf(&m.out, "# Converted from %s by klamm config migrate.\n", m.file)
	for i := 1; i <= len(lines); i++ {
		p, ok := at[i]
		if !ok {
			m.out.WriteString(lines[i-1] + "\n")
			continue
		}
		m.property(p, lines[p.Line-1:p.Last])
		i = p.Last
	}
	m.missing()
	return nil
}

// property converts one entry.
func (m *migration) property(p javaprops.Entry, lines []string) {
	keep := func(result, text string) {
		m.note(p.Line, p.Key, result, text)
		m.written = append(m.written, p.Key)
		m.out.WriteString(strings.Join(lines, "\n") + "\n")
		if last := lines[len(lines)-1]; (len(last)-len(strings.TrimRight(last, `\`)))%2 == 1 {
			m.out.WriteString("\n") // the old file ends in a continued line, which would swallow the next one
		}
	}
	comment := func(result, text string) {
		m.note(p.Line, p.Key, result, text)
		fmt.Fprintf(&m.out, "# %s: %s\n", result, text)
		for _, l := range lines {
			m.out.WriteString("#" + l + "\n")
		}
	}
	// rename writes the entry under its present name, unless the file already has that.
	rename := func(now string) {
		if _, ok := m.set[now]; ok {
			comment("dropped", now+" is set")
			return
		}
		m.note(p.Line, p.Key, "renamed", "it is now "+now)
		m.add(now, p.Value)
	}
	if last := m.lastLine(p.Key); last > p.Line && p.Continues == "" {
		comment("dropped", fmt.Sprintf("line %d sets it again, and the last value wins", last))
		return
	}
	if why, ok := m.replaced[p.Key]; ok {
		comment("dropped", why)
		return
	}
	if r, ok := m.rewrites[p.Key]; ok {
		m.note(p.Line, p.Key, "changed", r.why)
		m.add(p.Key, r.value)
		return
	}
	switch p.Key {
	case "broker.id":
		if _, ok := m.set["node.id"]; !ok && strings.TrimSpace(p.Value) == "-1" {
			m.note(p.Line, p.Key, "renamed", "node.id=1; ZooKeeper used to assign the id")
			m.add("node.id", "1")
			return
		}
		rename("node.id")
		return
	case "log.dir":
		rename("log.dirs")
		return
	case "log.message.timestamp.difference.max.ms":
		m.note(p.Line, p.Key, "renamed", "it is now log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms")
		m.add("log.message.timestamp.before.max.ms", p.Value)
		m.add("log.message.timestamp.after.max.ms", p.Value)
		return
	case "delegation.token.master.key":
		rename("delegation.token.secret.key")
		return
	case "host.name", "port":
		if _, ok := m.set["listeners"]; ok {
			comment("dropped", "listeners is set")
			return
		}
		m.address(p, "listeners", "host.name", "port")
		return
	case "advertised.host.name", "advertised.port":
		if _, ok := m.set["advertised.listeners"]; ok {
			comment("dropped", "advertised.listeners is set")
			return
		}
		m.address(p, "advertised.listeners", "advertised.host.name", "advertised.port")
		return
	case "authorizer.class.name":
		if class := strings.TrimSpace(p.Value); class != "" && class != acl.StandardAuthorizer {
			why := "Klamm keeps Kafka's ACLs in the metadata log, too"
			if !slices.Contains([]string{"kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"}, class) {
				why = "Klamm has only Kafka's own ACLs; grant with klamm acl what " + class + " has allowed"
			}
			m.note(p.Line, p.Key, "changed", why)
			m.add(p.Key, acl.StandardAuthorizer) // a comment would open everything to everybody
			return
		}
	case "controller.listener.names", "process.roles", "controller.quorum.voters", "controller.quorum.bootstrap.servers":
		switch {
		case m.unheard && namesListeners(p.Key): // see below
		case !m.alone():
			keep("kept", "")
			return
		case m.brokerOnly() && p.Key == "controller.listener.names":
			comment("dropped", "it names a listener of other nodes, but the file does not name them")
			return
		case m.brokerOnly():
			m.note(p.Line, p.Key, "changed", "process.roles=broker,controller; the file does not say where other controllers are")
			m.add("process.roles", "broker,controller")
			return
		}
	}
	if slices.Contains(past(), p.Key) || strings.HasPrefix(p.Key, "zookeeper.") {
		comment("dropped", farewell(p.Key))
		return
	}
	if m.unheard && namesListeners(p.Key) {
		comment("refused", "it depends on listeners, which is refused")
		return
	}
	k, known := m.keys.LookupListener(p.Key)
	if !known && p.Continues != "" {
		p.Key = "" // it may be part of a secret
		comment("dropped", p.StrayHint())
		return
	}
	if known && k.Validate(p.Value) == nil && k.NoEffect != "" {
		keep("kept", "no effect: "+k.NoEffect)
		return
	}
	if why := m.refused(p); why != "" {
		comment("refused", why)
		return
	}
	if value, ok := nodeconfig.OneNode(m.keys, map[string]string{p.Key: p.Value})[p.Key]; ok && m.alone() {
		old := strings.TrimSpace(p.Value)
		again := fmt.Sprintf("because the file names no other node; set it to %s again when the cluster has %s nodes", old, old)
		m.note(p.Line, p.Key, "changed", "now "+value+", "+again)
		fmt.Fprintf(&m.out, "# changed from %s, %s\n", old, again)
		m.add(p.Key, value)
		return
	}
	if !known {
		if why := m.unknown(p.Key); why != "" {
			comment("dropped", why)
			return
		}
	}
	keep("kept", "")
}

// lastLine returns the line of the entry that sets a key.
func (m *migration) lastLine(key string) (line int) {
	for _, p := range m.props {
		if p.Key == key {
			line = p.Line
		}
	}
	return line
}

// refused returns why a node refuses one entry, or "". It checks the entry together with the keys that it depends on.
func (m *migration) refused(p javaprops.Entry) string {
	base := []string{"process.roles=broker,controller", "log.dirs=d", "listeners=PLAINTEXT://localhost:9092"}
	if _, old := m.set["broker.id"]; !old {
		base = append(base, "node.id=1")
	}
	for _, with := range []string{"listener.security.protocol.map", "controller.listener.names", "listeners", "inter.broker.listener.name", "node.id", "broker.id"} {
		if with == "controller.listener.names" && m.brokerOnly() {
			continue
		}
		if v, ok := m.set[with]; ok && with != p.Key && needs(p.Key, with) {
			base = append(base, with+"="+v)
		}
	}
	_, err := nodeconfig.Read(nodeconfig.Source{File: m.file, Overrides: append(base, p.Key+"="+p.Value), InsecureListen: true, Keys: m.keys})
	if err == nil {
		return ""
	}
	for line := range strings.Lines(err.Error()) {
		if rest, ok := strings.CutPrefix(line, "--override "+p.Key+"="); ok {
			return strings.TrimSpace(strings.TrimPrefix(strings.TrimPrefix(rest, strings.TrimSpace(p.Value)), ":"))
		}
	}
	return "" // the error is about another key, which is checked by itself
}

// namesListeners reports whether the value of a key names listeners.
func namesListeners(key string) bool {
	return slices.Contains([]string{"advertised.listeners", "inter.broker.listener.name", "controller.listener.names", "listener.security.protocol.map"}, key)
}

// brokerOnly reports whether the old node was not a controller.
func (m *migration) brokerOnly() bool {
	roles := config.SplitList(m.set["process.roles"])
	return len(roles) > 0 && !slices.Contains(roles, "controller")
}

// alone reports whether the old file names no controller except this node. In a cluster with ZooKeeper, none does.
func (m *migration) alone() bool {
	known := max(len(config.SplitList(m.set["controller.quorum.voters"])), len(config.SplitList(m.set["controller.quorum.bootstrap.servers"])))
	return known == 0 || known == 1 && !m.brokerOnly()
}

// needs reports whether a key can only be checked together with another one.
func needs(key, with string) bool {
	switch key {
	case "listeners", "advertised.listeners", "inter.broker.listener.name", "security.inter.broker.protocol", "controller.listener.names", "listener.security.protocol.map":
		return with != "node.id" && with != "broker.id"
	case "controller.quorum.voters":
		return with == "node.id" || with == "broker.id"
	}
	return with == "broker.id" && key != "node.id"
}

// unknown says why an unknown key is dropped. It returns "" for keys of plugins, which are kept.
func (m *migration) unknown(key string) string {
	if strings.HasPrefix(key, "rsm.config.") || strings.HasPrefix(key, "rlmm.config.") || strings.HasPrefix(key, "config.providers.") {
		return ""
	}
	// A service checks its own keys.
	if nodeconfig.ServiceOf(key) != "" || strings.HasPrefix(key, nodeconfig.SharedServicePrefix) {
		return ""
	}
	if strings.HasPrefix(key, "confluent.") {
		return "it belongs to Confluent's extensions, not to Kafka"
	}
	if _, ok := m.keys.Lookup(config.Topic, key); ok {
		return "it is a topic key: klamm topic alter NAME --set " + key + "=VALUE"
	}
	if near := m.keys.Nearest(config.Broker, key); near != "" {
		return "unknown key; did you mean " + near + "?"
	}
	return "unknown key"
}

// address converts an old pair of host and port into one listener, at the place of the first of them.
func (m *migration) address(p javaprops.Entry, key, hostKey, portKey string) {
	if slices.Contains(m.written, key) {
		m.note(p.Line, p.Key, "renamed", key+" includes it")
		return
	}
	host, port := strings.TrimSpace(m.set[hostKey]), strings.TrimSpace(m.set[portKey])
	port = cmp.Or(port, strings.TrimSpace(m.set["port"]), fmt.Sprint(nodeconfig.DefaultPort))
	value := "PLAINTEXT://" + host + ":" + port
	m.note(p.Line, p.Key, "renamed", key+"="+value)
	m.add(key, value)
}

// missing adds keys that a node needs and the old file does not have.
func (m *migration) missing() {
	if len(m.extras) > 0 {
		fmt.Fprintln(&m.out)
	}
	for _, key := range m.extras {
		m.note(0, key, "added", m.rewrites[key].why)
		m.add(key, m.rewrites[key].value)
	}
	if !slices.Contains(m.written, "process.roles") {
		m.note(0, "process.roles", "added", "the node is both broker and controller")
		fmt.Fprintln(&m.out)
		m.add("process.roles", "broker,controller")
	}
	if !slices.Contains(m.written, "node.id") {
		m.note(0, "node.id", "added", "every node needs an id")
		m.add("node.id", "1")
	}
	if !slices.Contains(m.written, "log.dirs") {
		m.note(0, "log.dirs", "added", "Kafka's default is in /tmp, where data can be lost")
		m.add("log.dirs", "/var/lib/klamm")
	}
	if _, old := m.set["zookeeper.connect"]; old && m.alone() {
		fmt.Fprint(&m.out, "\n# This file is for a single node. For a cluster, name the machines that will run controllers when you convert the file of each node:\n# klamm config migrate FILE --controllers HOST1:9093,HOST2:9093,HOST3:9093\n")
	}
}

// add writes an entry.
func (m *migration) add(key, value string) {
	m.written = append(m.written, key)
	fmt.Fprintln(&m.out, javaprops.Format(key, value))
}

// note records what happened to a key.
func (m *migration) note(line int, key, result, text string) {
	m.changes = append(m.changes, change{line, key, result, text})
}

// verdict returns a failure if a node would not start with the new file, or if a key of the old one was refused.
func (m *migration) verdict() error {
	_, err := nodeconfig.Read(nodeconfig.Source{File: "the new file", Data: m.out.Bytes(), InsecureListen: true, Keys: m.keys})
	var why []string
	if err != nil {
		why = slices.DeleteFunc(strings.Split(strings.TrimSpace(err.Error()), "\n"), func(line string) bool {
			return strings.Contains(line, "} cannot be read: ") // a secret that is on the node's machine
		})
	}
	if len(why) > 0 {
		f := &failure.Error{Code: failure.CodeConfig, What: "the new file is not valid yet", Why: strings.Join(why, "\n"), Try: "correct the file, then run klamm config check"}
		if strings.Contains(f.Why, "sasl.jaas.config") && m.sections == nil {
			f.Try = "--jaas FILE, if the old broker has its logins in a file of their own (java.security.auth.login.config)"
		}
		return f
	}
	refused := 0
	for _, c := range m.changes {
		if c.Result == "refused" {
			refused++
		}
	}
	if refused > 0 {
		return &failure.Error{Code: failure.CodePartly, What: fmt.Sprintf("%s refused; the new file has them as comments", humanize.Count(refused, "key")), Why: "the lines marked refused say why", Try: "klamm config explain KEY"}
	}
	return nil
}
