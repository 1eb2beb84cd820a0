package manifest

import (
	"cmp"
	"math"
	"path/filepath"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// document reads a document in Klamm's format.
func (l *loader) document(n node) {
	switch version := n.get("version"); {
	case !version.isPresent():
		n.fail(`the key version is missing; begin the document with "version: %d"`, Version)
	case plainNumber(version.text()) != strconv.Itoa(Version):
		version.fail("this release reads version %d of the format, not %q", Version, version.text())
		return
	}

	named := map[Section]func(node){
		Teams:      l.team,
		Users:      l.user,
		Topics:     l.topic,
		Queues:     l.queue,
		Groups:     l.group,
		Schemas:    l.subject,
		Connectors: l.connector,
		Tables:     l.table,
	}
	listed := map[Section]func(node){Defaults: l.defaults, ACLs: l.rule, Quotas: l.quota}

	for _, entry := range n.entries() {
		switch section := Section(entry.key); {
		case named[section] != nil:
			l.Has[section] = true
			for _, object := range entry.entries() {
				l.declare(section, object.key, object)
				named[section](object)
			}
		case listed[section] != nil:
			l.Has[section] = true
			for _, item := range entry.items() {
				listed[section](item)
			}
		case entry.key == "incomplete":
			l.Incomplete = append(l.Incomplete, client.Map(entry.items(), node.text)...)
		case entry.key != "version" && !strings.HasPrefix(entry.key, "x-"):
			entry.unknown(client.Map(Sections(), func(s Section) string { return string(s) }))
		}
	}
}

func (l *loader) defaults(n node) {
	n.allow("config", "compatibility")

	if config := n.get("config"); config.isPresent() {
		l.declare(Defaults, reconcile.AllBrokers, config)
		l.Brokers = l.config(Defaults, reconcile.AllBrokers, config)
	}
	if level := n.get("compatibility"); level.isPresent() {
		l.declare(Defaults, level.key, level)
		l.Compatibility = level.oneOf(subjects.Levels()...)
	}
}

// config reads the configuration of an object.
func (l *loader) config(section Section, name string, n node) reconcile.Values {
	isForBrokers := section != Connectors && section != Tables

	values := reconcile.Values{}
	for _, entry := range n.entries() {
		l.places[address{section, name, entry.key}] = entry.place

		var value string
		if entry.is(yaml.SequenceNode) && len(entry.items()) != 1 {
			value = strings.Join(client.Map(entry.items(), node.text), ",")
		} else if entry.is(yaml.SequenceNode) && isForBrokers {
			value = entry.items()[0].text()
		} else {
			value = entry.text()
		}

		if isForBrokers && !entry.isEmpty() {
			var err error
			value, err = brokerValue(entry.key, value)
			entry.check(err)
		}
		if isForBrokers && copying.Cluster.Drops(entry.key) {
			entry.warn("%s is skipped, because mirrors, moves or restores set it", entry.key)
			continue
		}
		values[entry.key] = value
	}
	return values
}

func (l *loader) topic(n node) {
	l.Topics[n.key] = l.topicSettings(Topics, n.key, n.allow("partitions", "replicas", "config"))
}

func (l *loader) topicSettings(section Section, name string, n node) reconcile.Topic {
	return reconcile.Topic{
		Partitions: int32(cmp.Or(n.get("partitions").number(1, math.MaxInt32), -1)),
		Replicas:   int16(cmp.Or(n.get("replicas").number(1, math.MaxInt16), -1)),
		Configs:    l.config(section, name, n.get("config")),
	}
}

func (l *loader) group(n node) {
	l.Groups[n.key] = l.config(Groups, n.key, n.allow("config").get("config"))
}

// field is a number that a file calls by the name of its flag, and a cluster by a key.
type field struct {
	name, key string
	unit      unit
}

func fieldNames(fields []field, more ...string) []string {
	return append(client.Map(fields, func(f field) string { return f.name }), more...)
}

func queueFields() []field {
	return []field{
		{"attempts", queues.KeyAttempts, count},
		{"retry-delay", queues.KeyRetryDelay, millis},
		{"max-retry-delay", queues.KeyMaxRetryDelay, millis},
		{"lock", queues.KeyLock, millis},
		{"max-run", queue.KeyMaxRun, millis},
		{"keep-finished", queue.KeyKeepFinished, millis},
		{"ttl", queue.KeyTTL, millis},
		{"dedup", dedup.KeyWindow, millis},
	}
}

// strictOrder is the value of queues.KeyOrdering in an ordered queue.
const strictOrder = "key_strict"

// configWith returns the configuration that the key of a field belongs to.
func (q Queue) configWith(key string) reconcile.Values {
	if key == queue.KeyKeepFinished || key == queue.KeyTTL || key == dedup.KeyWindow {
		return q.Configs
	}
	return q.Group
}

func (l *loader) queue(n node) {
	n.allow(fieldNames(queueFields(), "ordered", "partitions", "replicas", "owner", "config", "group-config", "schedules")...)
	q := Queue{
		Topic: l.topicSettings(Queues, n.key, n),
		Group: l.config(Queues, n.key, n.get("group-config")),
		Owner: n.get("owner").text(),

		Schedules: l.schedules(n.key, n.get("schedules")),
	}

	set := func(from node, key, value string) {
		if _, twice := q.configWith(key)[key]; twice {
			from.fail("%s and %s are the same setting; remove one of them", from.key, key)
		}
		q.configWith(key)[key] = value
		l.places[address{Queues, n.key, key}] = from.place
	}

	for _, f := range queueFields() {
		if value := n.get(f.name); value.isPresent() {
			number, err := f.unit.read(value.text())
			value.check(err)
			set(value, f.key, strconv.FormatInt(number, 10))
		}
	}
	if ordered := n.get("ordered"); ordered.isTrue() {
		set(ordered, queues.KeyOrdering, strictOrder)
	}
	l.Queues[n.key] = q
}

func (l *loader) subject(n node) {
	versionKeys := []string{"file", "schema", "type", "references", "unchecked"}
	declared := subjects.Declared{Level: n.get("compatibility").oneOf(subjects.Levels()...)}

	if versions := n.get("versions"); versions.isPresent() {
		n.allow("compatibility", "versions")
		for _, item := range versions.required().items() {
			declared.Versions = append(declared.Versions, schemaVersion(item.allow(versionKeys...)))
		}
	} else {
		n.allow(append(versionKeys, "compatibility", "versions")...)
		declared.Versions = append(declared.Versions, schemaVersion(n))
	}
	l.Schemas[n.key] = declared
}

func schemaVersion(n node) subjects.DeclaredVersion {
	v := subjects.DeclaredVersion{
		Place:     n.place.String(),
		Text:      n.get("schema").text(),
		Type:      schema.Type(strings.ToUpper(n.get("type").oneOf("avro", "protobuf", "json"))),
		Unchecked: n.get("unchecked").isTrue(),
	}

	for _, item := range n.get("references").items() {
		item.allow("name", "subject", "version", "position")
		link := subjects.Link{
			Name:     item.get("name").required().text(),
			Subject:  item.get("subject").required().text(),
			Version:  int(item.get("version").number(1, math.MaxInt32)),
			Position: int(item.get("position").number(1, math.MaxInt32)),
		}
		if link.Version > 0 && link.Position > 0 {
			item.fail("a reference has either a version or a position")
		}
		v.Links = append(v.Links, link)
	}

	file := n.get("file")
	if file.isPresent() == n.get("schema").isPresent() {
		n.fail("a schema needs either the key file or the key schema")
		return v
	}

	var err error
	path := file.text()
	if file.isPresent() {
		if !filepath.IsAbs(path) {
			path = filepath.Join(filepath.Dir(n.place.File), path)
		}
		v.Text, err = text.ReadFile(path, schema.MaxSchemaSize)
	}

	if file.check(err) && v.Type == "" {
		if v.Type, err = subjects.InferType(path, v.Text); err != nil {
			n.fail("could not tell the format of the schema: %v; correct it, or add the key type", err)
		}
	}
	return v
}

func (l *loader) connector(n node) {
	n.allow("state", "config")
	n.get("config").get("connector.class").required()

	l.addConnector(n.key, Connector{
		State:  n.get("state").oneOf(Running, Paused, Stopped),
		Config: l.config(Connectors, n.key, n.get("config")),
	})
}

func (l *loader) addConnector(name string, c Connector) {
	at := func(key string) node { return node{loader: l, key: key, place: l.Place(Connectors, name, key)} }

	if strings.Trim(name, ".") == "" || name != strings.TrimSpace(name) {
		at("").fail("%q cannot be the name of a connector", name)
	}
	if own, ok := c.Config["name"]; ok && own != name {
		at("name").fail("connector %s has the name %s in its config; remove that", name, own)
	}
	delete(c.Config, "name")

	l.Connectors[name] = l.withSecrets(Connectors, name, c)
}

// withSecrets resolves the secrets in the configuration of a connector or a table.
func (l *loader) withSecrets(section Section, name string, c Connector) Connector {
	for _, key := range c.Config.Keys() {
		value, secrets := l.connectorValue(node{loader: l, key: key, place: l.Place(section, name, key)}, name, c.Config[key])
		c.Config[key] = value
		c.Secrets = append(c.Secrets, secrets...)
	}
	return c
}
