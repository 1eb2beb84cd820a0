package streams_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

func TestASourceReadsSeveralTopics(t *testing.T) {
	steps := []string{"in1 a=1@1 -> a=1@1", "in2 a=2@2 -> a=12@2", "in1 a=3@3 -> a=123@3"}
	runScenarios(t, []scenario{
		{"by name", func(b *streams.Builder) {
			streams.FromTopics[string, string](b, []string{"in1", "in2"}).GroupByKey().Reduce(concat).ToStream().To("out")
		}, steps},
		{"by a pattern that also matches its own topics", func(b *streams.Builder) {
			streams.FromPattern[string, string](b, ".*").GroupByKey().Reduce(concat).ToStream().To("out")
		}, steps},
	})
}

func TestMistakesInSourcesAreNamed(t *testing.T) {
	for want, build := range map[string]func(*streams.Builder){
		"at least one topic":          func(b *streams.Builder) { streams.FromTopics[string, string](b, nil) },
		"topic a is read twice":       func(b *streams.Builder) { streams.FromTopics[string, string](b, []string{"a", "a"}) },
		"is not a regular expression": func(b *streams.Builder) { streams.FromPattern[string, string](b, "a)(b") },
		"dead is an input":            func(b *streams.Builder) { streams.FromPattern[string, string](b, "d.*") },
	} {
		b := streams.NewBuilder()
		build(b)
		_, err := streams.New(b, streams.Config{ApplicationID: "app", Brokers: []string{"unused:1"}, DeadLetterTopic: "dead"})
		expectError(t, err, want)
	}

	b := streams.NewBuilder()
	streams.FromPattern[string, string](b, "o.*").To("out")
	got := streamstest.New(t, b, streamstest.Options{}).Warnings()
	if len(got) != 1 || !strings.Contains(got[0], "not read topic out") {
		t.Errorf("got the warnings %q", got)
	}
}

func TestStateByKeyRefusesTopicsOfDifferentSizes(t *testing.T) {
	c := startCluster(t)
	b := streams.NewBuilder()
	streams.FromTopics[string, string](b, []string{"lines", "word-counts"}).GroupByKey().Count()
	expectError(t, c.run(b, c.config()), "lines has 4 and word-counts has 2")
}

func TestAPatternFollowsTheTopicsThatMatch(t *testing.T) {
	c := startCluster(t)
	cl := testclient.Connect(t, c.broker.Addr())
	admin := kadm.NewClient(cl.Client)
	create := func(topic string, partitions int32) {
		if _, err := admin.CreateTopic(t.Context(), partitions, 1, nil, topic); err != nil {
			t.Fatal(err)
		}
		r := &kgo.Record{Topic: topic, Key: []byte("key"), Value: []byte("v")}
		if err := cl.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}

	b := streams.NewBuilder()
	streams.FromPattern[string, string](b, `in-\d`).GroupByKey().Count(streams.As("counts"))
	app := c.start(b, c.config())
	view := newView[string, int64](t, app, "counts")
	awaitWarning := func(event string) {
		await(t, "there is the warning "+event, func() bool {
			return slices.ContainsFunc(app.Warnings(), func(w streams.Warning) bool { return w.Event == event })
		})
	}
	awaitCount := func(want int64) {
		await(t, "the new topic is counted", func() bool {
			got, _, _ := view.Get(t.Context(), "key")
			return got == want
		})
	}

	create("not-in-1", 1)
	awaitWarning("streams_pattern_unmatched")
	create("in-1", 2)
	awaitCount(1)

	create("in-2", 5)
	if _, err := admin.DeleteTopic(t.Context(), "in-1"); err != nil {
		t.Fatal(err)
	}
	awaitCount(2)
	awaitWarning("streams_input_deleted")
}
