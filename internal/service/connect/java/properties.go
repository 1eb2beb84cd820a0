package java

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

// clientIDPrefix comes before the id of a JVM in its client id, by which it is found among the members of the group.
const clientIDPrefix = "connect-"

// withheld are the prefixes of the worker's keys that the JVM does not get as they are.
var withheld = strings.Fields(`listeners admin.listeners rest. login. access.control. response.http. ssl. sasl.
producer. consumer. admin. config.storage. offset.storage. status.storage. java. allowed.`)

// inheritedDefaults are the keys for which the JVM gets Klamm's default instead of its own.
var inheritedDefaults = strings.Fields(`offset.flush.interval.ms session.timeout.ms heartbeat.interval.ms
connector.client.config.override.policy`)

// workerProperties returns the configuration of a JVM, except its listener, its group and its topics.
func workerProperties(w *spec.Worker, installed *spec.Installation) (map[string]string, error) {
	values := map[string]string{}
	for key, value := range w.Given {
		if !slices.ContainsFunc(withheld, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
			values[key] = value
		}
	}

	if err := addClient(values, "", w.Client, w); err != nil {
		return nil, err
	}
	for _, kind := range []string{"producer", "consumer", "admin"} {
		// Plugins of clients, such as interceptors, have properties that Klamm does not know.
		for name, value := range w.Config.Prefixed(kind + ".") {
			if !client.KnownProperty(name) && value != "" {
				values[kind+"."+name] = value
			}
		}

		inherited := (&spec.Connector{Worker: w}).ClientProperties(kind)
		if err := addClient(values, kind+".", inherited, w); err != nil {
			return nil, err
		}
	}

	for _, key := range inheritedDefaults {
		values[key] = w.Config.String(key)
	}
	for _, converter := range w.Classes(nil) {
		values[converter.Key] = converter.Name
	}

	// Klamm creates the internal topics, and writes to them in transactions.
	values["isolation.level"] = "read_committed"
	values["allow.auto.create.topics"] = "false"
	// Java's group would wait for the whole delay even if the lost JVM is back at once.
	values["scheduled.rebalance.max.delay.ms"] = "0"

	delete(values, "plugin.path")
	if len(installed.PluginPath) > 0 {
		values["plugin.path"] = strings.Join(installed.PluginPath, ",")
	}

	discovery := "hybrid_warn"
	if installed.Index.Declared() {
		discovery = "service_load"
	}
	values["plugin.discovery"] = cmp.Or(values["plugin.discovery"], discovery)

	return values, nil
}

func addClient(values map[string]string, prefix string, connection map[string]string, w *spec.Worker) error {
	translated, err := client.JavaProperties(connection, w.Secret)
	for name, value := range translated {
		values[prefix+name] = value
	}

	return err
}

// listenerProperties returns the keys of a REST port that demands a certificate. The JVM uses them as a client too.
func listenerProperties(at address, storeFile, password string) map[string]string {
	values := map[string]string{
		"listeners":                 "https://" + net.JoinHostPort(at.bind, at.port),
		"rest.advertised.listener":  "https",
		"rest.advertised.host.name": strings.TrimSuffix(at.id(), ":"+at.port),
		"rest.advertised.port":      at.port,
		"client.id":                 clientIDPrefix + at.id(),
	}

	const prefix = "listeners.https.ssl."
	values[prefix+"client.auth"] = "required"
	values[prefix+"key.password"] = password
	for _, store := range []string{"keystore", "truststore"} {
		values[prefix+store+".type"] = "JKS"
		values[prefix+store+".location"] = storeFile
		values[prefix+store+".password"] = password
	}

	return values
}

// tokenOptions returns the options that let the JVM use the sources of OAuth tokens in its own configuration.
func tokenOptions(values map[string]string) (options []string) {
	for list, suffix := range map[string]string{"urls": "token.endpoint.url", "files": "assertion.file"} {
		var allowed []string
		for key, value := range values {
			if strings.HasSuffix(key, "sasl.oauthbearer."+suffix) {
				allowed = append(allowed, value)
			}
		}

		if len(allowed) > 0 {
			options = append(options, "-Dorg.apache.kafka.sasl.oauthbearer.allowed."+list+"="+strings.Join(allowed, ","))
		}
	}

	return options
}

func formatProperties(values map[string]string) string {
	var text strings.Builder
	for _, key := range slices.Sorted(maps.Keys(values)) {
		text.WriteString(properties.Format(key, values[key]) + "\n")
	}

	return text.String()
}
