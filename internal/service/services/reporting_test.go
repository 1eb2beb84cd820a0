package services

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestAMonitorPublishesOnlyWhileItsServiceIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		config, err := client.NewConfig(map[string]string{"bootstrap.servers": "node1:9092"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		config.UseDialer(c.Dial)
		cl, err := config.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()

		var used atomic.Bool
		var problem atomic.Pointer[service.Problem]
		check := func(context.Context) *service.Problem { return problem.Load() }
		monitor := service.NewMonitor(check, slog.New(slog.DiscardHandler))
		describe := func() (reports.Report, bool) { return reports.Report{}, used.Load() }

		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { monitor.Run(ctx) })
		running.Go(func() { monitor.Publish(ctx, reports.NewWriter(config, "sql", "here"), describe) })

		want := func(after time.Duration, want string) {
			t.Helper()
			time.Sleep(after)
			all, err := reports.Read(t.Context(), cl)
			got := client.Map(all, func(r reports.Report) string { return r.Instance + ":" + r.Problem + r.Unknown })
			if err != nil || strings.Join(got, " ") != want {
				t.Fatalf("got %q, %v; want %q", got, err, want)
			}
		}

		problem.Store(&service.Problem{Reason: service.Unreachable})
		want(time.Minute, "")
		if topics := client.AllTopics(t.Context(), cl); len(topics) > 0 {
			t.Fatalf("an unused service has created %q", topics)
		}

		problem.Store(&service.Problem{Reason: service.UnsafeTopic})
		want(6*time.Second, "here:"+string(service.UnsafeTopic))
		problem.Store(nil)
		want(6*time.Second, "")

		used.Store(true)
		monitor.JobsChanged()
		want(time.Second, "here:")

		before, _ := cl.Admin.ListEndOffsets(t.Context(), reports.Topic)
		want(100*reports.HeartbeatInterval, "here:")
		after, _ := cl.Admin.ListEndOffsets(t.Context(), reports.Topic)
		if n := after[reports.Topic][0].Offset - before[reports.Topic][0].Offset; n < 99 || n > 101 {
			t.Errorf("in 100 intervals, it has written %d heartbeats", n)
		}

		stop()
		running.Wait()
		want(0, "")
	})
}

// site is a broker that lets everybody do what no ACL is about.
type site struct {
	t      *testing.T
	cl     *client.Client
	client map[string]string
}

func startSite(t *testing.T) site {
	t.Parallel()
	broker, err := klamm.Start(t.Context(), klamm.Options{
		Topics: []klamm.Topic{{Name: "in"}},
		Config: map[string]string{
			"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"allow.everyone.if.no.acl.found": "true",
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { broker.Close() })

	return site{t, testclient.Connect(t, broker.Addr()), map[string]string{"bootstrap.servers": broker.Addr()}}
}

// startQuery starts a SQL server with a query that reads the topic in.
func (s site) startQuery() {
	server, _ := start(s.t, Named(SQL), s.client)
	post(s.t, server.Service().URL()+"/ksql", `{"ksql":"CREATE STREAM s (n INT) WITH (kafka_topic='in', value_format='JSON'); `+
		`CREATE STREAM out AS SELECT * FROM s; CREATE MATERIALIZED VIEW total AS SELECT COUNT(*) AS n FROM out;"}`)
}

func (s site) produce(records ...*kgo.Record) {
	if err := s.cl.ProduceSync(s.t.Context(), records...).FirstErr(); err != nil {
		s.t.Fatal(err)
	}
}

// awaitHealth waits until the cluster's health, which is told no address, matches all patterns.
func (s site) awaitHealth(patterns ...string) health.Report {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()

	for {
		report, err := health.Check(s.t.Context(), s.cl, health.Options{})
		text := fmt.Sprint(report, err)
		if !slices.ContainsFunc(patterns, func(p string) bool { return !regexp.MustCompile(p).MatchString(text) }) {
			return report
		}
		if !backoff.Sleep(ctx, 100*time.Millisecond) {
			s.t.Fatalf("%s does not match %q", text, patterns)
		}
	}
}

func TestHealthKnowsTheJobsOfServicesThatRunAloneWithoutTheirRecords(t *testing.T) {
	s := startSite(t)
	s.startQuery()
	files := t.TempDir()
	worker, _ := start(t, Named(Connect), s.client, "allowed.paths", files)
	post(t, worker.Service().URL()+"/connectors", fmt.Sprintf(`{"name":"copy","config":{"connector.class":"FileStreamSink",
		"topics":"in","file":%q,"errors.tolerance":"all","value.converter":"JsonConverter",
		"value.converter.schemas.enable":"false"}}`, files+"/out"))
	s.awaitHealth(`{services ok connect, sql }`, `{connectors ok none of 1 `, `{queries ok none of 2 .*1 materialized view`)

	s.produce(&kgo.Record{Topic: "in", Value: []byte(`{"n":1}`)}, &kgo.Record{Topic: "in", Value: []byte("private")})
	s.awaitHealth(`{queries warning query CSAS_OUT_\d+ has skipped 1 unreadable record `,
		`{connectors warning connector copy has skipped 1 bad record without`)

	// The view's input ends with a transaction's marker, which must not count as lag.
	testcluster.Until(t, "the view has caught up", func(ctx context.Context) bool {
		jobs, _ := reports.Jobs(ctx, s.cl)
		return len(jobs) == 3 && !jobs[2].View.Building && jobs[2].View.StateBytes > 0 && jobs[2].Lag == 0 && jobs[2].LagMs == 0
	})

	jobs, err := reports.Jobs(t.Context(), s.cl)
	if err != nil || len(jobs) != 3 || strings.Contains(fmt.Sprint(jobs), "private") {
		t.Fatalf("%+v, %v", jobs, err)
	}

	sink := jobs[0]
	query := jobs[1]
	view := jobs[2]
	if !sink.ReadsTopic("in") || !sink.OwnsGroup("connect-copy") || sink.Dropped != 1 {
		t.Errorf("the sink is %+v", sink)
	}
	if !query.ReadsTopic("in") || !query.WritesTopic("OUT") || query.OwnsTopic("OUT") || query.Dropped != 1 {
		t.Errorf("the query is %+v", query)
	}
	if view.Title() != "view TOTAL" || !view.ReadsTopic("OUT") || !view.OwnsTopic(view.Writes[0]) {
		t.Errorf("the view is %+v", view)
	}
}

func TestASchedulerReportsItsDelayTopicsAndWithdrawsWithTheLast(t *testing.T) {
	s := startSite(t)
	configs := map[string]*string{"klamm.delay.target": new("in")}
	if _, err := s.cl.Admin.CreateTopic(t.Context(), 1, 1, configs, "later"); err != nil {
		t.Fatal(err)
	}
	start(t, Named(Scheduler), s.client)
	s.awaitHealth(`{services ok scheduler }`, `{delay_topics ok 1 topic`)

	jobs, err := reports.Jobs(t.Context(), s.cl)
	if err != nil || len(jobs) != 1 || !jobs[0].ReadsTopic("later") || !jobs[0].WritesTopic("in") {
		t.Fatalf("%+v, %v", jobs, err)
	}

	if _, err := s.cl.Admin.DeleteTopic(t.Context(), "later"); err != nil {
		t.Fatal(err)
	}
	testcluster.Until(t, "its report is gone", func(ctx context.Context) bool {
		all, err := reports.Read(ctx, s.cl)
		return err == nil && len(all) == 0
	})
}

func TestAServiceThatMayNotReportKeepsWorkingAndHealthSaysSo(t *testing.T) {
	s := startSite(t)
	others := kadm.NewACLs().Topics(reports.Topic).Allow("User:other").AllowHosts().Operations(kadm.OpAll)
	others.ResourcePatternType(kadm.ACLPatternLiteral)
	if _, err := s.cl.Admin.CreateACLs(t.Context(), others); err != nil {
		t.Fatal(err)
	}

	s.startQuery()
	s.produce(&kgo.Record{Topic: "in", Value: []byte(`{"n":1}`)})
	reader := testclient.Connect(t, s.client["bootstrap.servers"], kgo.ConsumeTopics("OUT"))
	if records := reader.PollFetches(t.Context()).Records(); len(records) != 1 {
		t.Errorf("the query has written %d records", len(records))
	}

	report := s.awaitHealth(`{services unknown sql: .*does not report.* write topic _klamm_reports`,
		`{queries unknown no SQL server reports on queries .*, so failures, dropped rows and lag would not show`)
	if err := report.Err(); err != nil {
		t.Errorf("the cluster was healthy in 0.6, and now: %v", err)
	}

	if _, err := s.cl.Admin.DeleteACLs(t.Context(), others); err != nil {
		t.Fatal(err)
	}
	s.awaitHealth(`{services ok sql }`, `{queries ok none of 2 `)
}

func TestABadReportMakesOnlyItsOwnCheckUnknown(t *testing.T) {
	s := startSite(t)
	s.startQuery()
	s.awaitHealth(`{queries ok none of 2 `)

	all, err := reports.Read(t.Context(), s.cl)
	if err != nil {
		t.Fatal(err)
	}
	s.produce(&kgo.Record{
		Topic: reports.Topic,
		Key:   []byte("sql/" + all[0].Run + "/query/\x1b[2J<b>"),
		Value: []byte(`{"version":2}`),
	})

	report := s.awaitHealth(`{services ok sql }`, `{queries unknown query \x{FFFD}\[2J<b> has a report that has version 2`)
	if err := report.Err(); err != nil {
		t.Error(err)
	}
}
