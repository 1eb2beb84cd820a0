package container

import (
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/security/jaas"
)

// warnOfUnused names what is meant for a broker's image and has no effect. It shows no values, which may be secret.
// The node itself logs the keys of Kafka that it knows and does not need.
func (s *Setup) warnOfUnused() {
	references := string(s.data) + strings.Join(s.environ(), "\n")
	for _, name := range slices.Sorted(maps.Keys(s.variables)) {
		key, _ := nodeconfig.KeyOfVariable(name)
		isAboutIt := func(warning string) bool { return strings.HasPrefix(warning, name+" ") }

		switch {
		case !isForBroker(name) || s.used[name] || s.variables[name] == "":
		case strings.Contains(references, ":"+name+"}"): // a config provider reads it
		case slices.ContainsFunc(s.Config.Warnings, isAboutIt):
		case name == "KAFKA_OPTS":
			s.warnOfJavaOptions()
		case !nodeconfig.IsKey(s.Config.Keys, key):
			s.warn("%s has no effect: %s", name, whyUnused(name))
		}
	}

	if s.find("/docker-entrypoint-initdb.d") != "" {
		s.warn("the scripts in /docker-entrypoint-initdb.d are not run; run them in a container of their own")
	}
}

// warnOfJavaOptions names the options in KAFKA_OPTS that a node does not read.
func (s *Setup) warnOfJavaOptions() {
	path, _ := properties.SystemProperty(s.environ(), jaas.FileProperty)
	read := []string{jaas.FileProperty, "org.apache.kafka.automatic.config.providers"}
	if path != "" {
		// This collects the properties to which the file refers. The node has reported its errors.
		_, _ = jaas.ReadFile(path, func(name string) (string, bool) {
			read = append(read, name)
			return "", false
		})
	}

	for option := range strings.FieldsSeq(s.variables["KAFKA_OPTS"]) {
		name, _, _ := strings.Cut(option, "=")
		if strings.HasPrefix(name, "-") && !slices.Contains(read, strings.TrimPrefix(name, "-D")) {
			s.warn("%s in KAFKA_OPTS has no effect: the node does not run on Java", name)
		}
	}
}

// isForBroker reports whether another image of Kafka would read a variable.
func isForBroker(name string) bool {
	prefixes := []string{"KAFKA_", "CONFLUENT_", "BITNAMI_", "JMX_", "LOG4J_", "ZOOKEEPER_", "ALLOW_PLAINTEXT_LISTENER",
		"STORAGE_FORMAT_ARGS", "EXTRA_ARGS", "CUSTOM_INIT_SCRIPT", "BROKER_ID", "HOSTNAME_COMMAND", "PORT_COMMAND",
		"RACK_COMMAND", "JAVA_TOOL_OPTIONS", "ADVERTISED_", "CREATE_TOPICS", "NODE_ID", "NODE_ROLE"}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// whyUnused explains why a variable has no effect, and what to do instead.
func whyUnused(name string) string {
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(name, part) })
	}

	switch {
	case has("ZOOKEEPER", "ENABLE_KRAFT"):
		return "Klamm keeps its own metadata, and only KAFKA_CONTROLLER_QUORUM_VOTERS joins nodes into a cluster"
	case has("JMX"):
		return "there is no JMX; for Prometheus, set KAFKA_ADMIN_LISTENER=0.0.0.0:9644"
	case has("LOG4J", "_OPTS", "EXTRA_ARGS", "JAVA_"):
		return "the node does not run on Java"
	case has("_COMMAND", "_SCRIPT"):
		return "the image runs no commands from variables; set the value itself"
	case has("CREATE_TOPICS"):
		return "create the topics with klamm apply or kafka-topics"
	case has("ADVERTISED_"):
		return "clients are given the addresses in KAFKA_ADVERTISED_LISTENERS"
	case has("NODE_ID", "NODE_ROLE"):
		return "the image reads KAFKA_NODE_ID and KAFKA_PROCESS_ROLES"
	case has("KAFKA_REST_"):
		return "for a REST proxy, set KAFKA_KLAMM_SERVICES=rest"
	case has("CONTROLLER_USER", "CONTROLLER_PASSWORD", "INTER_BROKER_USER", "INTER_BROKER_PASSWORD"):
		return "nodes with SASL have one account, from a JAAS file or else from KAFKA_INTER_BROKER_USER and " +
			"KAFKA_INTER_BROKER_PASSWORD; give the same to all nodes"
	case has("KAFKA_TLS_", "CERTIFICATE_PASSWORD"):
		return "it applies to the certificates in /opt/bitnami/kafka/config/certs, unless an ssl key overrides it"
	case has("STORAGE_FORMAT_ARGS", "INITIAL_CONTROLLERS"):
		return "nodes prepare their directories and agree on the voters by themselves"
	case has("ALLOW_PLAINTEXT_LISTENER"):
		return "the image always allows such listeners"
	case has("KAFKA_BOOTSTRAP_SERVERS"):
		return "only the command line reads it"
	}
	return "Klamm has no such setting"
}
