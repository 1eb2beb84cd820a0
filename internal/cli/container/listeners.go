package container

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
)

const (
	keyVoters      = "controller.quorum.voters"
	keyControllers = "controller.listener.names"
	keyInterBroker = "inter.broker.listener.name"
)

// listener is an element of listeners or advertised.listeners. The node reports those that are malformed.
type listener struct{ name, protocol, port string }

// listeners returns the elements of a key.
func (s *Setup) listeners(key string) (all []listener) {
	for _, element := range config.SplitList(s.get(key)) {
		name, _, _ := strings.Cut(strings.ToUpper(element), "://")
		all = append(all, listener{name: name, protocol: s.protocol(name), port: portOf(element)})
	}
	return all
}

// protocol returns the security protocol of a listener.
func (s *Setup) protocol(name string) string {
	for _, pair := range config.SplitList(strings.ToUpper(s.get("listener.security.protocol.map"))) {
		if protocol, ok := strings.CutPrefix(pair, name+":"); ok {
			return strings.TrimSpace(protocol)
		}
	}
	return name
}

func (s *Setup) controllerNames() []string {
	return config.SplitList(strings.ToUpper(s.get(keyControllers)))
}

// setListeners completes the listeners.
func (s *Setup) setListeners() {
	if s.File == "" && !s.has("listeners") {
		s.set("listeners", s.derivedListeners())
		s.warnOfBitnamiPort()
	}
	s.setDefault("listeners", "PLAINTEXT://:9092")

	// In a container, a listener without a host means every address, as in Kafka. A node would take it for loopback.
	if value := s.get("listeners"); strings.Contains(value, "://:") {
		s.set("listeners", strings.ReplaceAll(value, "://:", "://0.0.0.0:"))
	}

	all := s.listeners("listeners")
	if len(all) == 1 && !s.has("advertised.listeners") && s.has("advertised.host.name") { // before Kafka 3.0
		host := cmp.Or(s.take(s.name("advertised.host.name")), s.get("advertised.host.name"))
		port := cmp.Or(s.take(s.name("advertised.port")), s.get("advertised.port"), all[0].port)
		s.set("advertised.listeners", all[0].name+"://"+net.JoinHostPort(host, port))
	}
	if s.has(keyVoters) && hasListener(all, "CONTROLLER") && strings.HasPrefix(s.name(keyVoters), bitnamiPrefix) {
		s.setDefault(keyControllers, "CONTROLLER")
	}
	s.setInterBroker(all)
}

// setInterBroker chooses the listener between brokers if the default, PLAINTEXT, does not exist.
func (s *Setup) setInterBroker(all []listener) {
	all = slices.DeleteFunc(all, func(l listener) bool { return slices.Contains(s.controllerNames(), l.name) })
	isDefault := func(l listener) bool { return l.name == "PLAINTEXT" || l.protocol == "PLAINTEXT" }

	switch {
	case s.has("security.inter.broker.protocol") || slices.ContainsFunc(all, isDefault):
	case hasListener(all, "INTERNAL"):
		s.setDefault(keyInterBroker, "INTERNAL")
	case len(all) == 1:
		s.setDefault(keyInterBroker, all[0].name)
	}
}

// derivedListeners returns the listeners that cp-kafka derives from the advertised ones, and one for a controller.
func (s *Setup) derivedListeners() string {
	all := s.listeners("advertised.listeners")
	if len(all) == 0 {
		all = []listener{{name: "PLAINTEXT", port: "9092"}}
	}

	if names := s.controllerNames(); len(names) > 0 && !hasListener(all, names[0]) && s.get("process.roles") != "broker" {
		controller := listener{name: names[0], port: "9093"}
		for _, voter := range config.SplitList(s.get(keyVoters)) {
			if strings.HasPrefix(voter, s.get("node.id")+"@") {
				controller.port = portOf(voter)
			}
		}
		all = append(all, controller)
	}

	var elements []string
	for _, l := range all {
		elements = append(elements, l.name+"://:"+l.port)
	}
	return strings.Join(elements, ",")
}

// setServiceListeners moves the services from loopback, which no published port reaches, to every address.
func (s *Setup) setServiceListeners() {
	listen := func(key, address string) {
		if _, inFile := s.values[key]; !inFile { // an empty value there turns the listener off
			s.setDefault(key, address)
		}
	}

	ports := map[string]string{"registry": "8081", "rest": "8082", "connect": "8083", "sql": "8088", "console": "9021"}
	for _, service := range config.SplitList(s.get("klamm.services")) {
		if port, ok := ports[service]; ok {
			listen("klamm."+service+".listeners", "http://0.0.0.0:"+port)
		}
		if service == "sql" {
			listen("klamm.sql.klamm.postgres.listener", "0.0.0.0:5433")
		}
	}
}

func hasListener(all []listener, name string) bool {
	return slices.ContainsFunc(all, func(l listener) bool { return l.name == name })
}

func portOf(address string) string { return address[strings.LastIndex(address, ":")+1:] }
