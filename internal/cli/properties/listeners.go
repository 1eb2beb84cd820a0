package properties

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/node/nodeconfig"
)

// rewrite is a new value for a key of the old file, or for one that it lacks.
type rewrite struct{ value, why string }

// rewrite gives a key another value, as a node or a cluster needs it.
func (m *migration) rewrite(key, value, why string) {
	if m.set[key] == value {
		return
	}
	if old := m.rewrites[key]; old.why != "" && old.why != why {
		why = old.why + "; " + why
	}
	if _, ok := m.set[key]; !ok {
		m.extras = append(m.extras, key)
	}
	m.rewrites[key], m.set[key] = rewrite{value, why}, value
}

// listener is one element of listeners or advertised.listeners.
type listener struct {
	name, host string // an IPv6 address has brackets
	port       int
}

// String returns the listener as a node reads it.
func (l listener) String() string { return fmt.Sprintf("%s://%s:%d", l.name, l.host, l.port) }

// join joins the elements of a list.
func join(list []listener) string {
	texts := make([]string, len(list))
	for i, l := range list {
		texts[i] = l.String()
	}
	return strings.Join(texts, ",")
}

var listenerText = regexp.MustCompile(`^([^:]+)://(\[[^]]*\]|[^:]*):(\d+)$`)

// listenersOf returns the elements of a value, or nil if it is not valid, which the node explains better.
func listenersOf(value string) (list []listener) {
	for _, text := range config.SplitList(value) {
		p := listenerText.FindStringSubmatch(text)
		if p == nil {
			return nil
		}
		port, _ := strconv.Atoi(p[3])
		list = append(list, listener{p[1], p[2], port})
	}
	return list
}

// find returns the place of a listener, or -1.
func find(list []listener, name string) int {
	return slices.IndexFunc(list, func(l listener) bool { return strings.EqualFold(l.name, name) })
}

// nearby reports whether a host is this machine.
func nearby(l listener) bool { return client.Loopback(strings.ToLower(strings.Trim(l.host, "[]"))) }

// arrange gives the node the listeners that it needs to do what it did in Kafka.
func (m *migration) arrange() error {
	list := listenersOf(m.set["listeners"])
	if err := m.join(&list); err != nil {
		return err
	}
	told := listenersOf(m.set["advertised.listeners"])
	if list == nil {
		return nil
	}
	if len(told) == 0 || slices.ContainsFunc(told, func(l listener) bool { return !nearby(l) }) {
		for i := range list {
			if list[i].host == "" {
				list[i].host = "0.0.0.0"
			}
		}
		m.rewrite("listeners", join(list), "0.0.0.0 instead of no host, with which Klamm serves only this machine")
	}
	m.part(list, told)
	return nil
}

// interBroker returns the place of the listener between brokers, or -1, and its protocol.
func (m *migration) interBroker(list []listener) (int, string) {
	protocol := cmp.Or(strings.TrimSpace(m.set["security.inter.broker.protocol"]), "PLAINTEXT")
	name := strings.TrimSpace(m.set["inter.broker.listener.name"])
	at := find(list, cmp.Or(name, protocol))
	if name != "" {
		protocol = m.protocol(name)
	}
	return at, protocol
}

// protocol returns the security protocol of a listener.
func (m *migration) protocol(name string) string {
	for _, pair := range config.SplitList(m.set["listener.security.protocol.map"]) {
		if of, protocol, _ := strings.Cut(pair, ":"); strings.EqualFold(of, name) {
			return strings.ToUpper(protocol)
		}
	}
	return strings.ToUpper(name)
}

// mapped adds a listener to the map of protocols, which stands for all of them once it is set.
func (m *migration) mapped(name, protocol, why string) {
	pairs := config.SplitList(m.set["listener.security.protocol.map"])
	if len(pairs) == 0 { // Kafka's default, in which controllers use plain text
		for _, own := range []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"} {
			pairs = append(pairs, own+":"+own)
		}
		for _, controller := range config.SplitList(m.set["controller.listener.names"]) {
			if controller = strings.ToUpper(controller); controller != name {
				pairs = append(pairs, controller+":PLAINTEXT")
			}
		}
	}
	if !slices.ContainsFunc(pairs, func(p string) bool { return strings.HasPrefix(strings.ToUpper(p), name+":") }) {
		m.rewrite("listener.security.protocol.map", strings.Join(append(pairs, name+":"+protocol), ","), why)
	}
}

// part gives nodes a listener of their own if they share one with clients that do not prove who they are.
func (m *migration) part(list, told []listener) {
	controllers := config.SplitList(m.set["controller.listener.names"])
	clients := slices.DeleteFunc(slices.Clone(list), func(l listener) bool {
		return slices.ContainsFunc(controllers, func(name string) bool { return strings.EqualFold(name, l.name) })
	})
	at, protocol := m.interBroker(list)
	if m.alone() || len(clients) != 1 || at < 0 || protocol != "PLAINTEXT" || nearby(list[at]) || list[at].host == "" {
		return
	}
	const name, why = "REPLICATION", "nodes get a port of their own, so that no client can pose as a node; let only nodes reach it"
	own := listener{name, list[at].host, list[at].port + 2}
	for slices.ContainsFunc(list, func(l listener) bool { return l.port == own.port }) {
		own.port++
	}
	if i := find(told, list[at].name); i >= 0 {
		m.rewrite("advertised.listeners", join(append(told, listener{name, told[i].host, own.port})), why)
	}
	m.rewrite("listeners", join(append(list, own)), why)
	m.mapped(name, "PLAINTEXT", why)
	m.rewrite("inter.broker.listener.name", name, why)
	m.replaced["security.inter.broker.protocol"] = "inter.broker.listener.name replaces it"
}

// join makes this a node of the cluster whose controllers the command line names.
func (m *migration) join(list *[]listener) error {
	if m.controllers == "" {
		return nil
	}
	if !m.alone() {
		return &failure.Error{Code: failure.CodeUsage, What: m.file + " names its controllers already", Try: "the command without --controllers"}
	}
	const why = "--controllers names it"
	hosts := client.Map(slices.Concat(*list, listenersOf(m.set["advertised.listeners"])), func(l listener) string { return l.host })
	hosts = append(hosts, m.set["host.name"], m.set["advertised.host.name"])
	if *list == nil && m.set["listeners"] == "" {
		port, err := strconv.Atoi(cmp.Or(strings.TrimSpace(m.set["port"]), strconv.Itoa(nodeconfig.DefaultPort)))
		if err != nil {
			return nil // the node says what is wrong with it
		}
		*list = []listener{{"PLAINTEXT", cmp.Or(strings.TrimSpace(m.set["host.name"]), "0.0.0.0"), port}}
	}
	at, protocol := m.interBroker(*list)
	if at < 0 {
		return nil
	}
	roles := "broker"
	for _, address := range config.SplitList(m.controllers) {
		host, text, err := net.SplitHostPort(address)
		port, err2 := strconv.Atoi(text)
		if err != nil || err2 != nil || host == "" {
			return &failure.Error{Code: failure.CodeUsage, What: fmt.Sprintf("--controllers: %q is not an address", address), Try: "HOST:PORT,HOST:PORT,HOST:PORT"}
		}
		if slices.ContainsFunc(hosts, func(h string) bool { return strings.EqualFold(strings.Trim(h, "[]"), host) }) {
			roles = "broker,controller"
			*list = append(*list, listener{"CONTROLLER", (*list)[at].host, port})
		}
	}
	m.rewrite("listeners", join(*list), "with one for controllers")
	m.rewrite("process.roles", roles, map[bool]string{true: "--controllers names this node", false: "--controllers names other nodes"}[roles != "broker"])
	m.rewrite("controller.quorum.bootstrap.servers", m.controllers, why)
	m.rewrite("controller.listener.names", "CONTROLLER", why)
	name := strings.ToLower((*list)[at].name)
	m.mapped("CONTROLLER", protocol, "controllers use the protocol of the brokers")
	if mechanism, ok := m.set["sasl.mechanism.inter.broker.protocol"]; ok {
		m.rewrite("sasl.mechanism.controller.protocol", mechanism, "as between brokers")
	}
	for _, p := range m.props {
		if rest, ok := strings.CutPrefix(p.Key, "listener.name."+name+"."); ok {
			m.rewrite("listener.name.controller."+rest, p.Value, "as for the listener between brokers")
		}
	}
	return nil
}
