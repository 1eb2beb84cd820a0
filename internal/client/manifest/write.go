package manifest

import (
	"cmp"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/client/users"
	"github.com/klamm/klamm/internal/security/acl"
)

// Write writes the manifest as one document, without users' passwords. Equal manifests give the same text.
func (m *Manifest) Write(w io.Writer) error {
	var defaults mapping
	defaults.add("config", byName(m.Brokers, scalar))
	defaults.addText("compatibility", m.Compatibility)

	var top mapping
	top.addNumber("version", Version)
	top.add("incomplete", list(client.Map(m.Incomplete, scalar)))
	top.add(string(Defaults), defaults.node())
	top.add(string(Teams), byName(m.Teams, teamNode))
	top.add(string(Users), byName(m.Users, userNode))
	top.add(string(Topics), byName(m.Topics, topicNode))
	top.add(string(Queues), byName(m.Queues, queueNode))
	top.add(string(Groups), byName(m.Groups, groupNode))
	top.add(string(ACLs), rulesNode(m.ACLs))
	top.add(string(Quotas), quotasNode(m.Quotas))
	top.add(string(Schemas), byName(m.Schemas, subjectNode))
	top.add(string(Connectors), byName(m.Connectors, connectorNode))
	top.add(string(Tables), byName(m.Tables, tableNode))

	encoder := yaml.NewEncoder(w)
	encoder.SetIndent(2)
	return cmp.Or(encoder.Encode(top.node()), encoder.Close())
}

// mapping has keys and values in turn. Its methods leave out what is empty, false or not positive.
type mapping []*yaml.Node

func (m *mapping) add(key string, value *yaml.Node) {
	if value.Value != "" || len(value.Content) > 0 {
		*m = append(*m, scalar(key), value)
	}
}

func (m *mapping) addText(key, value string) { m.add(key, scalar(value)) }

func (m *mapping) addNumber(key string, n int) {
	if n > 0 {
		m.addText(key, strconv.Itoa(n))
	}
}

func (m *mapping) addFlag(key string, isSet bool) {
	if isSet {
		m.addText(key, "true")
	}
}

func (m *mapping) addWords(key string, words []string) {
	m.add(key, &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle, Content: client.Map(words, scalar)})
}

func (m mapping) node() *yaml.Node { return &yaml.Node{Kind: yaml.MappingNode, Content: m} }

func list(items []*yaml.Node) *yaml.Node { return &yaml.Node{Kind: yaml.SequenceNode, Content: items} }

func scalar(value string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Value: value}

	// The library's blocks lose white space at their beginning, and Unicode's line breaks.
	isFragile := value != strings.TrimLeft(value, " \t\n") || strings.ContainsAny(value, "\u0085\u2028\u2029")
	if isFragile || value == "<<" || n.ShortTag() == "!!null" {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

func byName[T any](objects map[string]T, write func(T) *yaml.Node) *yaml.Node {
	var m mapping
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		m = append(m, scalar(name), write(objects[name]))
	}
	return m.node()
}

// Values returns the settings of a team as a file spells them.
func (t Team) Values() reconcile.Values {
	values := reconcile.Values{}
	for pair := range slices.Chunk(teamNode(Team{Limits: t.Limits}).Content, 2) {
		values[pair[0].Value] = pair[1].Value
	}
	return values
}

func teamNode(t Team) *yaml.Node {
	var m mapping
	limits := t.Limits.Quotas()
	for _, f := range teamFields() {
		if limits[f.key] > 0 {
			m.addText(f.name, f.unit.format(int64(limits[f.key])))
		}
	}

	m.addFlag("allow-compaction", t.Limits.Compaction)
	m.addWords("groups", t.Groups)
	return m.node()
}

func userNode(u User) *yaml.Node {
	var m mapping
	m.addText("password", Hidden)

	usual := users.New(u.Name)
	if !slices.Equal(u.Mechanisms, usual.Mechanisms) {
		m.addWords("mechanisms", u.Mechanisms)
	}
	if u.Iterations != usual.Iterations {
		m.addNumber("iterations", int(u.Iterations))
	}
	return m.node()
}

func topicNode(t reconcile.Topic) *yaml.Node {
	var m mapping
	m.addNumber("partitions", int(t.Partitions))
	m.addNumber("replicas", int(t.Replicas))
	m.add("config", byName(t.Configs, scalar))
	return m.node()
}

func groupNode(config reconcile.Values) *yaml.Node {
	var m mapping
	m.add("config", byName(config, scalar))
	return m.node()
}

func queueNode(q Queue) *yaml.Node {
	q.Configs = maps.Clone(q.Configs)
	q.Group = maps.Clone(q.Group)

	var m mapping
	for _, f := range queueFields() {
		if n, err := count.parse(q.configWith(f.key)[f.key]); err == nil {
			m.addText(f.name, f.unit.format(n))
			delete(q.configWith(f.key), f.key)
		}
	}
	if q.Group[queues.KeyOrdering] == strictOrder {
		m.addText("ordered", "true")
		delete(q.Group, queues.KeyOrdering)
	}

	m.addText("owner", q.Owner)
	m = append(m, topicNode(q.Topic).Content...)
	m.add("group-config", byName(q.Group, scalar))
	m.add("schedules", byName(q.Schedules, scheduleNode))
	return m.node()
}

// rulesNode writes one rule for the entries that differ only in their operation.
func rulesNode(entries []acl.Entry) *yaml.Node {
	operations := map[acl.Entry][]string{}
	for _, e := range entries {
		name := acls.NewRow(e).Operation
		e.Operation = 0
		operations[e] = append(operations[e], name)
	}

	byPrincipal := func(x, y acl.Entry) int { return cmp.Or(cmp.Compare(x.Principal, y.Principal), acl.Compare(x, y)) }
	return list(client.Map(slices.SortedFunc(maps.Keys(operations), byPrincipal), func(e acl.Entry) *yaml.Node {
		var m mapping
		m.addText("principal", e.Principal)
		m.addFlag("deny", e.PermissionType == acl.Deny)
		m.addWords("operations", slices.Compact(slices.Sorted(slices.Values(operations[e]))))
		m.addWords("resources", []string{acls.ResourceText(e)})

		parsed, _ := acls.ParseResource(acls.ResourceText(e))
		m.addFlag("literal", parsed.PatternType != e.PatternType)
		if e.Host != "*" {
			m.addText("host", e.Host)
		}
		return m.node()
	}))
}

func quotasNode(all map[string]reconcile.Quota) *yaml.Node {
	return list(client.Map(slices.Sorted(maps.Keys(all)), func(key string) *yaml.Node {
		var m mapping
		for _, kind := range entityTypes() {
			for _, part := range all[key].Entity {
				if part.Type == kind {
					m = append(m, scalar(kind), scalar(*cmp.Or(part.Name, new(quotas.Default))))
				}
			}
		}

		for _, limit := range quotas.Limits() {
			m.addText(limit.Name, all[key].Values()[limit.Key])
		}
		return m.node()
	}))
}

func subjectNode(d subjects.Declared) *yaml.Node {
	var m mapping
	m.addText("compatibility", d.Level)
	m.add("versions", list(client.Map(d.Versions, versionNode)))
	return m.node()
}

func versionNode(v subjects.DeclaredVersion) *yaml.Node {
	var m mapping
	m.addText("type", strings.ToLower(string(v.Type)))
	m.addFlag("unchecked", v.Unchecked)
	m.add("references", list(client.Map(v.Links, linkNode)))
	return append(m, scalar("schema"), scalar(v.Text)).node()
}

func linkNode(link subjects.Link) *yaml.Node {
	var m mapping
	m.addText("name", link.Name)
	m.addText("subject", link.Subject)
	m.addNumber("version", link.Version)
	m.addNumber("position", link.Position)
	return m.node()
}

func connectorNode(c Connector) *yaml.Node {
	var m mapping
	m.addText("state", c.State)
	m.add("config", byName(c.Config, scalar))
	return m.node()
}
