package database

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
)

// localParameters name files or sockets on the worker's machine that could hold a login or replace the network.
var localParameters = []string{"passfile", "service", "servicefile", "localsocket", "unixsocket", "socket", "pipe"}

// Security holds the parameters for Java's driver that concern security. A dialect takes those that it understands, and
// must refuse the rest. They are found in any letter case, and with or without dots, hyphens and underscores.
type Security struct {
	byName   map[string]parameter
	problems []error
}

// parameter is a value, and the place where the user has written it.
type parameter struct {
	key   string // of the connector
	inURL string // the name in the URL that the key holds, or ""
	value string
}

// PassToDriver returns a [connect.Definition.CheckUndefined] for a connector that gives ReadSecurity the same prefixes.
func PassToDriver(prefixes ...string) func(name, value string) (bool, error) {
	return func(key, value string) (bool, error) {
		if _, ok := parameterName(key, prefixes); ok {
			return true, nil
		}
		return connecttls.RefuseDemands(key, value)
	}
}

// ReadSecurity returns the parameters in the keys with one of the prefixes, except the keys that the connector reads itself.
func ReadSecurity(config connect.Config, own []connect.Key, prefixes ...string) *Security {
	s := &Security{byName: map[string]parameter{}}
	values := config.Prefixed("")

	for _, key := range slices.Sorted(maps.Keys(values)) {
		name, ok := parameterName(key, prefixes)
		value := strings.TrimSpace(values[key])
		if ok && config.IsSet(key) && !slices.ContainsFunc(own, func(k connect.Key) bool { return k.Matches(key) }) {
			s.add(name, parameter{key: key, value: value})
		}
	}
	return s
}

// parameterName returns the name of the parameter in a key, if it has one that concerns security.
func parameterName(key string, prefixes []string) (string, bool) {
	for _, prefix := range prefixes {
		if name, ok := strings.CutPrefix(strings.ToLower(key), prefix); ok {
			return name, connecttls.ConcernsSecurity(key) || isOtherSecurity(name)
		}
	}
	return "", false
}

// isOtherSecurity reports whether a parameter concerns security, although its name does not show it.
func isOtherSecurity(name string) bool {
	return slices.Contains(localParameters, fold(name)) || fold(name) == "keypassword"
}

// addURL adds the parameters in the query of connection.url.
func (s *Security) addURL(query url.Values) {
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if !connecttls.ConcernsSecurity(name) && !isOtherSecurity(name) {
			continue
		}
		for _, value := range query[name] {
			s.add(name, parameter{key: keyURL, inURL: name, value: value})
		}
	}
}

func (s *Security) add(name string, p parameter) {
	name = fold(name)
	first, repeated := s.byName[name]

	// Debezium's default for the mode is often spelled out, and yields to another choice.
	isDefault := func(p parameter) bool {
		return name == "sslmode" && strings.HasPrefix(strings.ToLower(p.value), "prefer")
	}

	switch {
	case !repeated, isDefault(first):
		s.byName[name] = p
	case !isDefault(p) && !strings.EqualFold(first.value, p.value):
		s.refuse(p, fmt.Sprintf("contradicts %s; keep one of them", first))
	}
}

// take removes a parameter, and returns it. Its key is empty if it is not set.
func (s *Security) take(name string) parameter {
	p := s.byName[fold(name)]
	delete(s.byName, fold(name))
	return p
}

// takeChoice is take for a parameter with a few values. It returns the value as it is listed.
func (s *Security) takeChoice(name string, values ...string) parameter {
	p := s.take(name)
	if p.value == "" {
		return p
	}

	i := slices.IndexFunc(values, func(value string) bool { return fold(value) == fold(p.value) })
	if i < 0 {
		s.refuse(p, "must be one of "+strings.Join(values, ", "))
		return parameter{}
	}
	p.value = values[i]
	return p
}

// takeFlag is take for a boolean parameter. It returns the value "true" or "false". A name without a value means true.
func (s *Security) takeFlag(name string) parameter {
	p := s.take(name)
	if p.key == "" {
		return p
	}

	switch fold(p.value) {
	case "", "true", "yes", "1":
		p.value = "true"
	case "false", "no", "0":
		p.value = "false"
	default:
		s.refuse(p, "must be true or false")
	}
	return p
}

func (s *Security) refuse(p parameter, reason string) {
	s.problems = append(s.problems, p.refusal(reason))
}

func (p parameter) refusal(reason string) error {
	subject := "it"
	if p.inURL != "" {
		subject = p.String()
	}
	return &connect.KeyError{Key: p.key, Reason: subject + " " + reason}
}

// finish refuses the parameters that were not taken, unless they ask for nothing. It returns all problems.
func (s *Security) finish(remedy string) error {
	for _, name := range slices.Sorted(maps.Keys(s.byName)) {
		p := s.take(name)
		if slices.Contains(localParameters, name) {
			s.refuse(p, "is not supported; put the host, the login and the TLS settings into the connector's configuration")
		} else if connecttls.Demands(cmp.Or(p.inURL, p.key), cmp.Or(p.value, "true")) {
			s.refuse(p, "is not supported, and the connection could be less secure without it; "+remedy)
		}
	}
	return errors.Join(s.problems...)
}

// String names the parameter, without its value.
func (p parameter) String() string {
	if p.inURL != "" {
		return "the parameter " + p.inURL
	}
	return p.key
}

func fold(name string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune("._- ", r) {
			return -1
		}
		return r
	}, strings.ToLower(name))
}
