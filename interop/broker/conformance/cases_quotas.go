package main

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// quota sets quotas of one entity. Its name is a list of types and names, where nil means the default.
func quota(entity a, ops ...o) o {
	var named, changes a
	for i := 0; i < len(entity); i += 2 {
		named = append(named, o{"EntityType": entity[i], "EntityName": entity[i+1]})
	}
	for _, op := range ops {
		changes = append(changes, op)
	}
	return o{"Entity": named, "Ops": changes}
}

func limit(key string, value float64) o { return o{"KeyField": key, "Value": value} }

func remove(key string) o { return o{"KeyField": key, "Remove": true} }

// alter changes quotas, and waits until the broker has applied the change: Kafka's answers earlier. It records the answer in the
// order of its text, as brokers keep entities as a set.
func (t *run) alter(version int16, validate bool, entries ...o) {
	var list a
	for _, e := range entries {
		list = append(list, e)
	}
	m, show := t.learn(t.conn, version, "AlterClientQuotas", o{"Entries": list, "ValidateOnly": validate})
	changed := m.(*wire.AlterClientQuotasResponse)
	for _, e := range changed.Entries {
		slices.SortFunc(e.Entity, func(x, y wire.AlterClientQuotasResponseEntityData) int {
			return cmp.Compare(x.EntityType, y.EntityType)
		})
	}
	slices.SortFunc(changed.Entries, func(x, y wire.AlterClientQuotasResponseEntryData) int {
		return cmp.Compare(words(x.Entity), words(y.Entity))
	})
	show()
	t.marked++
	t.quiet(version, "AlterClientQuotas", o{"Entries": a{quota(a{"user", t.called("mark")}, limit("producer_byte_rate", 1e9+float64(t.marked)))}})
	t.waitFor(func() bool {
		found := t.quiet(0, "DescribeClientQuotas", o{"Components": a{o{"EntityType": "user", "MatchType": 0, "Match": t.called("mark")}}}).(*wire.DescribeClientQuotasResponse)
		return len(found.Entries) == 1 && found.Entries[0].Values[0].Value == 1e9+float64(t.marked)
	})
}

// words describes an entity.
func words(entity any) string {
	var s strings.Builder
	var fields []field
	walk(reflect.ValueOf(entity), "", "", nil, &fields)
	for _, f := range fields {
		s.WriteString(f.Path + f.Value + " ")
	}
	return s.String()
}

// quotas asks for the quotas that match, and records them in the order of their text.
func (t *run) quotas(strict bool, components ...any) {
	m, show := t.learn(t.conn, t.newest("DescribeClientQuotas"), "DescribeClientQuotas", o{"Components": a(components), "Strict": strict})
	d := m.(*wire.DescribeClientQuotasResponse)
	d.Entries = slices.DeleteFunc(d.Entries, func(e wire.DescribeClientQuotasResponseEntryData) bool {
		return e.Entity[0].EntityName != nil && strings.HasSuffix(*e.Entity[0].EntityName, ".mark") // of any case
	})
	for _, e := range d.Entries {
		slices.SortFunc(e.Entity, func(x, y wire.DescribeClientQuotasResponseEntityData) int {
			return cmp.Compare(x.EntityType, y.EntityType)
		})
		slices.SortFunc(e.Values, func(x, y wire.DescribeClientQuotasResponseValueData) int { return cmp.Compare(x.KeyField, y.KeyField) })
	}
	slices.SortFunc(d.Entries, func(x, y wire.DescribeClientQuotasResponseEntryData) int {
		return cmp.Compare(words(x.Entity), words(y.Entity))
	})
	show()
}

func quotaCases() []kase {
	const in, out, share, mutations, connections = "producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate"
	exact := func(kind, name string) o { return o{"EntityType": kind, "MatchType": 0, "Match": name} }
	standard := func(kind string) o { return o{"EntityType": kind, "MatchType": 1, "Match": nil} }
	any := func(kind string) o { return o{"EntityType": kind, "MatchType": 2, "Match": nil} }
	return []kase{
		{"alter-client-quotas", func(t *run) {
			user, client := t.called("user"), t.called("client")
			alter := func(v int16, entries ...o) { t.alter(v, false, entries...) }
			for _, v := range t.versions("AlterClientQuotas", 0) {
				alter(v)
				alter(v, quota(a{"user", user}, limit(in, 1e12), limit(out, 2e12), limit(share, 1000.5), limit(mutations, 1e6+.5)))
				t.quotas(true, any("user"))
				alter(v, quota(a{"user", user}, limit(in, 1e12), remove(out), remove(connections), remove("nonsense")))
				alter(v, quota(a{"user", user, "client-id", client}, limit(in, 3e12)), quota(a{"client-id", client, "user", nil}, limit(in, 4e12)), quota(a{"client-id", client}, limit(out, 5e12)))
				t.quotas(false, exact("user", user))
				t.quotas(true, exact("user", user))
				t.quotas(false, any("user"))
				t.quotas(true, any("user"), exact("client-id", client))
				t.quotas(true, standard("user"), any("client-id"))
				t.quotas(false, standard("client-id"))
				t.quotas(false, exact("client-id", client))
				t.quotas(false)
				t.quotas(true)
				t.alter(v, true, quota(a{"user", user}, remove(in)))
				t.alter(v, true, quota(a{"user", user}, limit("nonsense", 1)))
				t.quotas(true, exact("user", user))
				alter(v, quota(a{"user", user}, remove(in), remove(share), remove(mutations)), quota(a{"user", user, "client-id", client}, remove(in)), quota(a{"client-id", client, "user", nil}, remove(in)), quota(a{"client-id", client}, remove(out)))
				t.quotas(false)
			}
		}},
		{"alter-client-quotas-bad", func(t *run) {
			user := t.called("user")
			v := t.newest("AlterClientQuotas")
			for _, e := range []o{
				quota(a{}, limit(in, 1e12)),
				quota(a{"planet", "x"}, limit(in, 1e12)),
				quota(a{"", "x"}, limit(in, 1e12)),
				quota(a{"user", ""}, limit(in, 1e12)),
				quota(a{"client-id", ""}, limit(in, 1e12)),
				quota(a{"ip", ""}, limit(connections, 1e6)),
				quota(a{"user", user, "user", "other"}, limit(in, 1e12)),
				quota(a{"ip", "10.9.8.7", "user", user}, limit(in, 1e12)),
				quota(a{"ip", "10.9.8.7"}, limit(in, 1e12)),
				quota(a{"ip", "not an address!"}, limit(connections, 1e6)),
				quota(a{"ip", "10.9.8.7"}, limit(connections, 1e6+.5)),
				quota(a{"user", user}, limit(connections, 1e6)),
				quota(a{"user", user}, limit("nonsense", 1)),
				quota(a{"user", user}, limit("nonsense", 1), limit(in, 6e12)),
				quota(a{"user", user}, limit(in, 1.5)),
				quota(a{"user", user}, limit(in, 1e12+1e-3), limit(out, 7e12)),
				quota(a{"user", user}, limit(out, 1e12), limit(out, 2e12)),
				quota(a{"user", user}, limit(out, 1e12), remove(out)),
				quota(a{"user", user}),
			} {
				t.alter(v, false, e)
				t.quotas(false)
			}
			t.alter(v, false, quota(a{"user", user}, limit(in, 8e12)), quota(a{"user", user}, limit(in, 9e12)))
			t.quotas(false)
			t.alter(v, false, quota(a{"user", user}, limit(in, 8e12)), quota(a{"planet", "x"}, limit(in, 9e12)))
			t.quotas(false)
			t.alter(v, false, quota(a{"user", user}, remove(in), remove(out)), quota(a{"user", "other"}, remove(in)), quota(a{"ip", "10.9.8.7"}, remove(connections)))
			t.quotas(false)
		}},
		{"alter-client-quotas-ip", func(t *run) {
			v := t.newest("AlterClientQuotas")
			t.alter(v, false, quota(a{"ip", "10.9.8.7"}, limit(connections, 1e6)), quota(a{"ip", nil}, limit(connections, 2e6)), quota(a{"ip", "::9"}, limit(connections, 3e6)))
			t.quotas(false, any("ip"))
			t.quotas(true, exact("ip", "10.9.8.7"))
			t.quotas(true, standard("ip"))
			t.alter(v, false, quota(a{"ip", "10.9.8.7"}, remove(connections)), quota(a{"ip", nil}, remove(connections)), quota(a{"ip", "::9"}, remove(connections)))
			t.quotas(false)
		}},
		{"controller-mutation-quota", func(t *run) {
			// 11 windows of a second at 0.01 partitions per second: a request is let through while there are tokens, and takes more than there are.
			t.alter(1, false, quota(a{"client-id", "conformance"}, limit(mutations, .01)))
			t.quotas(false)
			ask := func(v int16, api string, fields o) { // on a connection of its own, as the next request of a throttled one waits
				m, _ := t.learn(t.connect(), v, api, fields)
				t.record(fmt.Sprintf("%s.%d throttled=%t", api, v, reflect.ValueOf(m).Elem().FieldByName("ThrottleTimeMs").Int() > 0), m, nil)
			}
			create := func(v int16, name string, n int) {
				ask(v, "CreateTopics", o{"Topics": a{o{"Name": t.called(name), "NumPartitions": n, "ReplicationFactor": 1}}, "TimeoutMs": 10000})
			}
			name := t.called("first")
			create(7, "first", 3)
			create(7, "second", 1)
			create(5, "permissive", 1)
			ask(3, "CreatePartitions", o{"Topics": a{o{"Name": name, "Count": 4, "Assignments": nil}}, "TimeoutMs": 10000})
			ask(6, "DeleteTopics", o{"Topics": a{o{"Name": name}}, "TimeoutMs": 10000})
			ask(4, "DeleteTopics", o{"TopicNames": a{name}, "TimeoutMs": 10000})
			t.alter(1, false, quota(a{"client-id", "conformance"}, remove(mutations)))
		}},
	}
}
