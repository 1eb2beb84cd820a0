package spec

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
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
	if brokers := c.Config.String(kind + ".override.bootstrap.servers"); brokers != "" && brokers != properties["bootstrap.servers"] {
		// The worker's own login is not for brokers that a connector names.
		maps.DeleteFunc(properties, func(name, _ string) bool { return isSecurity(name) })
	}
	maps.Copy(properties, c.Worker.Config.Prefixed(kind+"."))
	maps.Copy(properties, c.Config.Prefixed(kind+".override."))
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
	config, err := client.NewConfig(c.ClientProperties(kind), c.Worker.Secret)
	if err != nil {
		return nil, err
	}
	config.Name = fmt.Sprintf("connector-%s-%s-%d", kind, c.Name, task)
	return config, nil
}

// Group returns the consumer group of a sink.
func (c *Connector) Group() string {
	return cmp.Or(c.Config.String("consumer.override.group.id"), "connect-"+c.Name)
}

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
		if len(names) == 0 || len(problems) > before {
			continue
		}
		if _, err := c.Client(kind, 0); err != nil {
			culprit := max(0, slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(err.Error(), name) }))
			problems = append(problems, &connect.KeyError{Key: prefix + names[culprit], Reason: err.Error()})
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
	return c.checkFiles(name, value)
}
