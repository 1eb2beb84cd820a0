package sql_test

import (
	"net/http"
	"strings"
	"testing"

	sdk "github.com/klamm/klamm/connect"
)

func (s *shop) retentionOf(topic string) string {
	s.t.Helper()
	described, err := s.cl.Admin.DescribeTopicConfigs(s.t.Context(), topic)
	s.ok(err)

	for _, c := range described[0].Configs {
		if c.Key == "retention.ms" {
			return c.MaybeValue()
		}
	}
	return ""
}

func (s *shop) createTopic(name string, configs map[string]*string) {
	s.t.Helper()
	_, err := s.cl.Admin.CreateTopic(s.t.Context(), 1, 1, configs, name)
	s.ok(err)
}

func TestTheTopicsOfTablesKeepTheirRowsUnlessTheUserDecides(t *testing.T) {
	s := newShop(newCluster(t), "", "topic.creation.groups=brief", "topic.creation.brief.include=e",
		"topic.creation.brief.retention.ms=5000")
	s.createTopic("b", nil)
	s.createTopic("c", map[string]*string{"retention.ms": new("7000")})
	s.createTopic("f", nil)

	s.poll("c:captured e:captured a1=1 c1=1 e1=1 f1=1 |")
	s.poll("d:captured d1=1 |")

	// Topic b gets no records, and topic f belongs to no table.
	for topic, want := range map[string]string{"a": "-1", "b": "-1", "c": "7000", "d": "-1", "e": "5000", "f": "604800000"} {
		if got := s.retentionOf(topic); got != want {
			t.Errorf("topic %s has the retention %s, want %s", topic, got, want)
		}
	}
}

func TestATruncationStopsAtACompactedTopic(t *testing.T) {
	s := newShop(newCluster(t), "", "topic.creation.default.cleanup.policy=compact")
	s.poll("a1=1 |")

	schema := &sdk.Schema{Type: sdk.TypeStruct, Fields: []sdk.Field{{Name: "op", Schema: &sdk.Schema{Type: sdk.TypeString}}}}
	truncation := sdk.Record{Topic: "a", ValueSchema: schema, Value: &sdk.Struct{Schema: schema, Values: []any{"t"}}}
	s.database.results <- result{records: []sdk.Record{truncation}}

	s.eventually("the task names the cause", func() bool {
		return strings.Contains(s.request(http.MethodGet, "status", ""), "its topic is compacted")
	})
}
