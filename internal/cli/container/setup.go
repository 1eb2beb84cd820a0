// Package container turns the variables and mounts of Apache's, Confluent's and Bitnami's images into the configuration
// of a node. Each variable takes effect, is refused with the line to change, or is named in a warning.
package container

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/security/acl"
)

// Options describe a container.
type Options struct {
	// Root is the directory below which the image's paths are.
	Root string
	// Environ holds the variables as NAME=value.
	Environ []string
	// File is the server.properties that a command names, or "".
	File string
	// Overrides are key=value strings that override the file and the variables.
	Overrides []string
}

// Setup is what a container asks for.
type Setup struct {
	// Config is the node's configuration, with warnings about the variables that have no effect.
	Config nodeconfig.Config
	// File is the properties file that was read, or "".
	File string
	// Secrets are the other files that passwords and keys were read from.
	Secrets []string
	// Users are the passwords of the SCRAM users of a new cluster, by name.
	Users map[string]string

	root      string
	data      []byte            // of File
	values    map[string]string // of File, by key
	variables map[string]string // by name
	names     map[string]string // of variables, by the key that they spell
	used      map[string]bool   // variables that took effect although they spell no key
	warnings  []string
	errs      []error
}

// Read returns the setup of a container. It writes nothing.
func Read(o Options) (*Setup, error) {
	s := &Setup{
		Users:     map[string]string{},
		root:      o.Root,
		variables: map[string]string{},
		names:     map[string]string{},
		used:      map[string]bool{},
	}
	s.readVariables(o)
	if err := s.readFile(o.File); err != nil {
		return nil, err
	}

	s.setIdentity()
	s.setListeners()
	s.setServiceListeners()
	s.setDataDir()
	s.setAuthorizer()
	s.readSecrets()
	s.readBitnamiCertificates()
	s.readBitnamiUsers()
	clusterID := s.take("CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_CLUSTER_ID")
	if len(s.errs) > 0 {
		return nil, errors.Join(s.errs...)
	}

	var err error
	s.Config, err = nodeconfig.Read(nodeconfig.Source{
		File:           cmp.Or(s.File, "the variables"),
		Data:           s.data,
		Environment:    s.environ(),
		InsecureListen: true,
		KafkaTrust:     true,
	})
	if err != nil {
		return nil, err
	}

	s.warnOfUnused()
	s.Config.NewClusterID = clusterID
	s.Config.Warnings = append(s.warnings, s.Config.Warnings...)
	return s, nil
}

// readVariables finds the variable for each key. Bitnami's spelling wins.
func (s *Setup) readVariables(o Options) {
	for _, pair := range o.Environ {
		name, value, _ := strings.Cut(pair, "=")
		s.variables[name] = value
	}

	for _, name := range slices.Sorted(maps.Keys(s.variables)) {
		key, ok := nodeconfig.KeyOfVariable(name)
		if !ok {
			continue
		}

		if loser, twice := s.names[key]; twice {
			if strings.HasPrefix(loser, bitnamiPrefix) {
				name, loser = loser, name
			}
			if s.variables[loser] != s.variables[name] {
				s.warn("%s has no effect, because %s overrides it", loser, name)
			}
			delete(s.variables, loser)
		}
		s.names[key] = name
	}

	for _, override := range o.Overrides {
		key, value, ok := strings.Cut(override, "=")
		if !ok {
			s.fail("--override %s: write key=value", override)
		}
		s.set(key, value)
	}
}

// readFile reads the file that is named or mounted, or the default one unless the variables describe a node.
func (s *Setup) readFile(named string) error {
	// Other images write these files from the variables.
	generated := []string{"/etc/kafka/kafka.properties", "/opt/kafka/config/server.properties",
		"/opt/kafka/config/kraft/server.properties", "/opt/bitnami/kafka/config/server.properties"}
	if slices.Contains(generated, named) {
		named = s.find(named)
	}

	s.File = cmp.Or(named, s.find("/mnt/shared/config/server.properties"), s.findBitnami("server.properties"))
	if s.File == "" && !s.describesNode() {
		s.File = s.path("/etc/kafka/docker/server.properties")
	}
	for _, path := range append(generated, "/etc/kafka/server.properties") {
		if found := s.find(path); found != "" && found != s.File {
			s.warn("%s is not read; mount it as /mnt/shared/config/server.properties", path)
		}
	}
	if s.File == "" {
		return nil
	}

	var err error
	if s.data, err = text.ReadFileBytes(s.File, properties.MaxBytes); err != nil {
		return err
	}
	file, err := properties.Parse(s.File, s.data)
	if err != nil {
		return err
	}
	s.values = file.Map()
	return nil
}

// describesNode reports whether the variables say more than where clients reach the listeners of the default file.
func (s *Setup) describesNode() bool {
	for _, l := range s.listeners("advertised.listeners") {
		if l.name != "PLAINTEXT" && l.name != "CONTROLLER" {
			return true
		}
	}

	keys := []string{"process.roles", "node.id", "broker.id", "listeners", keyZooKeeper}
	return slices.ContainsFunc(keys, s.has)
}

// setIdentity sets the node's id.
func (s *Setup) setIdentity() {
	if s.get("broker.id") == "-1" { // ZooKeeper would have chosen one
		s.set("broker.id", cmp.Or(s.get("node.id"), "1"))
	}
	if id := s.variables[s.names["broker.id"]]; id != "" && s.variables[s.names["node.id"]] == "" {
		s.set("node.id", id)
	}

	if !s.has("node.id") && !s.has("broker.id") && strings.Contains(s.get(keyVoters), ",") {
		s.warn("this node takes the id 1; give each node its own KAFKA_NODE_ID")
	}
	s.setDefault("node.id", cmp.Or(s.get("broker.id"), "1"))
}

// setDataDir chooses the directory for the data if no key names it. Data of an earlier start keeps its place.
func (s *Setup) setDataDir() {
	dir := s.path("/var/lib/kafka/data")
	switch {
	case hasData(s.path("/tmp/kafka-logs")):
		dir = s.path("/tmp/kafka-logs")
	case !hasData(dir) && s.hasBitnamiVolume():
		dir = s.path("/bitnami/kafka/data")
	}

	named := cmp.Or(s.get("log.dirs"), s.get("log.dir"))
	if named == "" {
		s.set("log.dirs", dir)
		return
	}

	s.checkForOldData(named, dir)
}

// setAuthorizer replaces the authorizers that keep their ACLs in ZooKeeper.
func (s *Setup) setAuthorizer() {
	const key = "authorizer.class.name"
	switch s.get(key) {
	case "kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer":
		s.warn("ACLs in ZooKeeper are not read; write %s=%s, and create them again", s.name(key), acl.StandardAuthorizer)
		s.set(key, acl.StandardAuthorizer)
	}
}

// readSecrets follows the variables that name files in /etc/kafka/secrets.
func (s *Setup) readSecrets() {
	for _, store := range []string{"ssl.keystore", "ssl.truststore", "ssl.key"} {
		for _, suffix := range []string{".filename", ".credentials"} {
			name := s.name(store + suffix)
			file := s.variables[name]
			delete(s.variables, name) // the node would take it for a misspelled key
			if file == "" {
				continue
			}

			path := s.path("/etc/kafka/secrets/" + file)
			if suffix == ".credentials" {
				s.set(store+".password", s.readSecret(name, path))
				continue
			}
			if _, err := os.Stat(path); err != nil {
				s.failToRead(name, err)
			}
			s.set(store+".location", path)
		}
	}
}

// readSecret returns the text of a file without its last line end. origin is what names the file.
func (s *Setup) readSecret(origin, path string) string {
	content, err := text.ReadFile(path, properties.MaxBytes)
	if err != nil {
		s.failToRead(origin, err)
	}

	s.Secrets = append(s.Secrets, path)
	return strings.TrimRight(content, "\r\n")
}

func (s *Setup) failToRead(origin string, err error) {
	s.fail("%s: %w; mount the file there, readable for user %d", origin, err, os.Getuid())
}

// get returns the value that a variable or the file gives a key.
func (s *Setup) get(key string) string {
	if name, ok := s.names[key]; ok {
		return strings.TrimSpace(s.variables[name])
	}
	return strings.TrimSpace(s.values[key])
}

func (s *Setup) has(key string) bool { return s.get(key) != "" }

// name returns the variable for a key, in the user's spelling.
func (s *Setup) name(key string) string { return cmp.Or(s.names[key], nodeconfig.VariableOfKey(key)) }

func (s *Setup) set(key, value string) {
	s.names[key] = s.name(key)
	s.variables[s.names[key]] = value
}

func (s *Setup) setDefault(key, value string) {
	if !s.has(key) && value != "" {
		s.set(key, value)
	}
}

// take returns the value of the first of the variables that is set, and notes that it took effect. As in Bitnami's
// image, NAME_FILE names a file with the value.
func (s *Setup) take(names ...string) string {
	for _, name := range names {
		if value := s.variables[name]; value != "" {
			s.used[name] = true
			return value
		}
		if path := s.variables[name+"_FILE"]; path != "" {
			s.used[name+"_FILE"] = true
			return s.readSecret(name+"_FILE", path)
		}
	}
	return ""
}

func (s *Setup) environ() (pairs []string) {
	for _, name := range slices.Sorted(maps.Keys(s.variables)) {
		pairs = append(pairs, name+"="+s.variables[name])
	}
	return pairs
}

func (s *Setup) path(inImage string) string { return filepath.Join(s.root, inImage) }

// find returns the path of a file of the image, or "" if it does not exist.
func (s *Setup) find(inImage string) string {
	if _, err := os.Stat(s.path(inImage)); errors.Is(err, os.ErrNotExist) {
		return ""
	}
	return s.path(inImage)
}

func (s *Setup) warn(format string, args ...any) {
	s.warnings = append(s.warnings, fmt.Sprintf(format, args...))
}

func (s *Setup) fail(format string, args ...any) {
	s.errs = append(s.errs, fmt.Errorf(format, args...))
}

// Formatted reports whether an earlier start or kafka-storage has prepared the node's directories.
func (s *Setup) Formatted() bool { return slices.ContainsFunc(s.Config.Dirs(), hasData) }

func hasData(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "meta.properties"))
	return err == nil
}
