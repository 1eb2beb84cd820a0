package spec

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/client"
)

// ClientProperties returns the properties of a connector's producer, consumer or admin client: the worker's own, then the worker's
// for that kind of client, then the connector's overrides.
func (c *Connector) ClientProperties(kind string) map[string]string {
	properties := map[string]string{}
	switch kind {
	case "producer":
		properties["compression.type"] = "none" // Java's default, but not the library's
	case "consumer":
		// Java's default would hand a sink the aborted records of exactly-once sources.
		properties["isolation.level"] = "read_committed"
		properties["max.poll.interval.ms"] = "300000"
		// With the consumer's own default, a sink that restarts after a crash would wait 45 seconds for its partitions.
		for _, name := range []string{"session.timeout.ms", "heartbeat.interval.ms"} {
			properties[name] = c.Worker.Config.String(name)
		}
	}
	maps.Copy(properties, c.Worker.Client)
	delete(properties, "client.id")

	overrides := c.Config.Prefixed(kind + ".override.")
	changes := func(name string) bool { return overrides[name] != "" && overrides[name] != properties[name] }
	if changes("bootstrap.servers") || changes("metadata.broker.list") {
		// The worker's own login is not for brokers that a connector names.
		maps.DeleteFunc(properties, func(name, _ string) bool { return isSecurity(name) })
	}
	if changes("sasl.oauthbearer.token.endpoint.url") {
		// Nor is it for an OAuth provider that a connector names.
		maps.DeleteFunc(properties, func(name, _ string) bool {
			return name == "sasl.jaas.config" || strings.HasPrefix(name, "sasl.oauthbearer.")
		})
	}

	maps.Copy(properties, c.Worker.Config.Prefixed(kind+"."))
	if overrides["sasl.username"] != "" {
		delete(properties, "sasl.jaas.config") // its user would win
	}
	maps.Copy(properties, overrides)
	maps.DeleteFunc(properties, func(name, _ string) bool { return !client.KnownProperty(name) })
	if kind == "producer" && c.ExactlyOnce { // transactions need the defaults
		for _, name := range []string{"acks", "request.required.acks", "enable.idempotence"} {
			delete(properties, name)
		}
	}
	return properties
}

// Client returns how a connector's producer, consumer or admin client connects.
func (c *Connector) Client(kind string, task int) (*client.Config, error) {
	// A connector that repeats one of the worker's references must not get the secret behind it.
	own := slices.Collect(maps.Values(c.Config.Prefixed(kind + ".override.")))
	secret := func(value string) (string, error) {
		if c.Worker.Secret == nil || !c.trusted && slices.Contains(own, value) {
			return value, nil
		}
		return c.Worker.Secret(value)
	}

	config, err := client.NewConfig(c.ClientProperties(kind), secret)
	if err != nil {
		return nil, err
	}
	for name := range c.Config.Prefixed(kind + ".override.") {
		if isSecurity(name) || name == "bootstrap.servers" || name == "metadata.broker.list" {
			config.MarkDelegated()
		}
	}

	config.Name = fmt.Sprintf("connector-%s-%s-%d", kind, c.Name, task)
	return config, nil
}

// Group returns the consumer group of a sink.
func (c *Connector) Group() string {
	return GroupOf(c.Name, c.Config.String("consumer.override.group.id"))
}

// GroupOf returns the consumer group of a sink, given its consumer.override.group.id.
func GroupOf(connector, override string) string { return cmp.Or(override, "connect-"+connector) }

// TransactionalID returns the transactional id of a source's task.
func (w *Worker) TransactionalID(connector string, task int) string {
	return fmt.Sprintf("%s-%s-%d", w.Config.String("group.id"), connector, task)
}

func (c *Connector) checkOverrides() (problems []*connect.KeyError) {
	for _, kind := range clientKinds {
		prefix := kind + ".override."
		overrides := c.Config.Prefixed(prefix)
		names := slices.Sorted(maps.Keys(overrides))
		before := len(problems)
		for _, name := range names {
			if err := c.checkOverride(name, overrides[name]); err != nil {
				problems = append(problems, &connect.KeyError{Key: prefix + name, Reason: err.Error()})
			} else if !client.KnownProperty(name) {
				c.Warnings = append(c.Warnings, prefix+name+" is unknown and ignored")
			}
		}
		if len(names) > 0 && len(problems) == before {
			problems = append(problems, c.checkClient(kind, overrides)...)
		}
	}
	return problems
}

// checkClient checks what the overrides of one client mean together with the properties that it inherits.
func (c *Connector) checkClient(kind string, overrides map[string]string) (problems []*connect.KeyError) {
	prefix := kind + ".override."
	names := slices.Sorted(maps.Keys(overrides))

	config, err := c.Client(kind, 0)
	if err != nil {
		culprit := max(0, slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(err.Error(), name) }))
		return []*connect.KeyError{{Key: prefix + names[culprit], Reason: err.Error()}}
	}

	for _, name := range names {
		if err := config.CheckEffect(name, overrides[name]); err != nil {
			problems = append(problems, &connect.KeyError{Key: prefix + name, Reason: err.Error()})
		}
	}
	return problems
}

func (c *Connector) checkOverride(name, value string) error {
	const keyPolicy = "connector.client.config.override.policy"
	policy := c.Worker.Config.String(keyPolicy)
	allowed := map[string][]string{
		"All":       {name},
		"Allowlist": c.Worker.Config.List("connector.client.config.override.allowlist"),
		"Principal": {"security.protocol", "sasl.mechanism", "sasl.jaas.config"},
	}
	if !slices.Contains(allowed[policy], name) {
		return fmt.Errorf("the worker's %s=%s does not allow overriding %s", keyPolicy, policy, name)
	}
	if !client.KnownProperty(name) && connecttls.Demands(name, value) {
		return errors.New("the property is unknown, and the connection could be less secure without it; " +
			"check its spelling and letter case, or remove it")
	}
	return c.files().CheckProperty(name, value)
}
