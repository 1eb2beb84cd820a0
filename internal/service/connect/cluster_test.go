package connect_test

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/klamm/klamm"
	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/kafka/kgotxn"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func runningOn(w worker) string {
	return `"state":"RUNNING","worker_id":"` + strings.TrimPrefix(w.url, "http://")
}

func TestOnlyTheTasksThatMoveAreStopped(t *testing.T) {
	events := &syncBuffer{}
	c := newCluster(t, numbers{events: events, replays: true})
	first := c.start("scheduled.rebalance.max.delay.ms=0")
	first.put("n", "Numbers", "tasks.max=4")
	events.await(t, "open 0", "open 1", "open 2", "open 3")
	second := c.start("scheduled.rebalance.max.delay.ms=0")
	tasksOn := func(w worker, want int) {
		until(t, func() (string, bool) {
			_, tasks, _ := strings.Cut(first.do("GET /connectors/n/status"), `"tasks"`)
			return tasks, strings.Count(tasks, runningOn(w)) == want
		})
	}
	tasksOn(second, 2)
	if got := events.String(); strings.Count(got, "close") != 2 || strings.Count(got, "open") != 6 {
		t.Errorf("got %s", got)
	}
	second.want("PUT /connectors/n/pause", "202") // any worker writes
	first.await("GET /connectors/n/tasks/3/status", "PAUSED")
	first.want("PUT /connectors/n/resume", "202")
	second.stop()
	tasksOn(first, 4)
}

func TestATaskOfAnEarlierGenerationCannotCommit(t *testing.T) {
	events := &syncBuffer{}
	c := newCluster(t, numbers{events: events, replays: true})
	w := c.start()
	w.put("n", "Numbers", "tasks.max=2")
	events.await(t, "open 0", "open 1")
	// No successor has task 1's id, so only the fencing round can stop it.
	zombie := testclient.Connect(t, c.broker.Addr(), kgo.TransactionalID("connect-cluster-n-1"))
	if err := errors.Join(zombie.BeginTransaction(), zombie.ProduceSync(t.Context(), &kgo.Record{Topic: "in"}).FirstErr()); err != nil {
		t.Fatal(err)
	}
	w.put("n", "Numbers", "tasks.max=1", "count=1")
	events.await(t, "acknowledge 1")
	if err := kgotxn.End(t.Context(), zombie.Client, true); err == nil {
		t.Error("the earlier task has committed")
	}
}

func TestAWorkerContinuesFromTheTopicsOfJavasWorker(t *testing.T) {
	events := &syncBuffer{}
	c := newCluster(t, numbers{events: events, replays: true})
	for _, topic := range []string{"connect-configs", "connect-offsets"} {
		if _, err := c.cl.Admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, topic); err != nil {
			t.Fatal(err)
		}
		until(t, func() (string, bool) { return topic, strings.Contains(c.topics(), topic) })
	}
	const key = `["n",{"task":0,"a":"x"}]` // not sorted
	c.produce("connect-offsets", key+`={"next":5}`)
	c.produce("connect-configs",
		`session-key={"key":"a2V5","algorithm":"HmacSHA256","creation-timestamp":1}`,
		`task-deleted-0={"properties":{"connector.class":"Numbers","name":"deleted","count":"9"}}`, `commit-deleted={"tasks":1}`,
		`task-n-0={"properties":{"connector.class":"Numbers","name":"n","count":"99","task.class":"x.Y"}}`, `commit-n={"tasks":1}`,
		`connector-n={"properties":{"connector.class":"Numbers","name":"n","count":"7"}}`,
		`connector-other={"properties":{"connector.class":"com.example.Java","name":"other","database.password":"hunter2"}}`)
	c.mode = herder.OnDemandAlone // stored connectors start without a request
	w := c.start()
	events.await(t, "acknowledge 7")
	if got := values(c.consume("out", valueIs("6"))); got != "5 6" || strings.Count(events.String(), "open") != 1 {
		t.Errorf("got %s after %s", got, events)
	}
	if got := c.consume("connect-offsets", valueIs(`{"next":7}`)); string(got[1].Key) != key {
		t.Errorf("the offset's key is %s", got[1].Key)
	}
	w.want("GET /connectors", `["n","other"]`)
	w.want("GET /connectors/other", `"database.password":"[hidden]"`, `"type":"unknown"`)
	w.await("GET /connectors/other/status", "FAILED", "this worker has test.NumbersConnector")
}

func TestAWorkerDoesNotJoinOrWriteBesideOtherMembers(t *testing.T) {
	c := newCluster(t, numbers{})
	c.produce("in", "=a")
	testclient.Connect(t, c.broker.Addr(), kgo.ConsumerGroup("connect-cluster"), kgo.ConsumeTopics("in")).PollFetches(t.Context())
	w := c.start()
	w.want(configRequest("n", "Numbers"), "409", "stop them all first")
	w.want("GET /health", "503")
	w.want("GET /connectors", "200 []")
}

func TestARequestOutlastsAChangeOfLeader(t *testing.T) {
	c := newCluster(t, numbers{events: &syncBuffer{}})
	w := c.start()
	w.put("n", "Numbers")
	for _, topic := range []string{"connect-configs", "connect-status"} {
		if _, err := c.broker.Inject(klamm.Fault{API: "Fetch", Topic: topic, Error: "NOT_LEADER_OR_FOLLOWER", Times: 20}); err != nil {
			t.Fatal(err)
		}
	}
	w.want("GET /connectors/n/status", "200 ")
}

func TestAnUnusedWorkerCreatesNoTopics(t *testing.T) {
	c := newCluster(t, numbers{events: &syncBuffer{}})
	c.mode = herder.OnDemand
	w, before := c.start(), c.topics()
	for _, line := range []string{
		"GET /", "GET /health", "GET /connectors?expand=status", "GET /connector-plugins", "GET /connectors/n/topics",
	} {
		w.want(line, "200 ")
	}
	for _, line := range []string{"GET /connectors/n/status", "GET /connectors/n/offsets", "DELETE /connectors/n"} {
		w.want(line, "404 ")
	}
	w.want(configRequest("n", "Missing"), "400 ")
	if got := c.topics(); got != before {
		t.Errorf("got the topics%s", got)
	}
	w.put("n", "Numbers")
	w.await("GET /connectors/n/tasks/0/status", "RUNNING")
	c.start().log.await(t, "connect_rebalanced") // once the cluster is in use, a worker joins without a request
}

func TestSecretsAreNeverShown(t *testing.T) {
	seen := &syncBuffer{}
	c := newCluster(t, sink{put: func(env sdk.SinkEnv, _ []sdk.Record) error {
		err := errors.New("login " + env.Config.String("pin") + " at " + env.Config.String("url"))
		_, _ = io.WriteString(seen, err.Error())
		return err
	}})
	c.environ = []string{"HOST=s3cret-host"}
	c.produce("in", "=a")
	w := c.start("config.providers=env", "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider")
	shown := w.want(configRequest("s", "Sink", "topics=in", "pin=s3cret-pin", "url=db://me:s3cret-url@${env:HOST}"), "201")
	shown += w.await("GET /connectors/s/status", "login [hidden] at [hidden]")
	config := w.want("GET /connectors/s/config", `"pin":"[hidden]"`, `"url":"db://me:[hidden]@${env:HOST}"`)
	shown += w.do("GET /connectors/s/tasks") + w.do("GET /connectors?expand=info&expand=status")
	shown += w.want(configRequest("s", "Sink", "topics=in", "port=${env:HOST}"), "400", "port: invalid value [hidden]")
	shown += w.want(`PUT /connector-plugins/Sink/config/validate {"connector.class": "Sink", "name": "s", "topics": "in",
		"pin": "s3cret-pin", "port": "${env:HOST}", "legacy": true}`, `"error_count":2`, "legacy: not supported: remove it")
	if shown += w.log.String(); strings.Contains(shown, "s3cret") {
		t.Errorf("a secret in %s", shown)
	}
	// What was read can be sent back, but not under another name.
	w.want("PUT /connectors/s/config "+config[4:], "200")
	w.want("POST /connectors/s/tasks/0/restart", "204")
	const login = "login s3cret-pin at db://me:s3cret-url@s3cret-host"
	if got := seen.await(t, login+login); strings.ReplaceAll(got, login, "") != "" {
		t.Errorf("the task got %s", got)
	}
	w.want(configRequest("copy", "Sink", "topics=in", "pin=[hidden]"), "400", "send the secret itself")
}

func TestTheURLOfAWebhookShowsOnlyItsHost(t *testing.T) {
	const hook = "https://hooks.example/services/T/B/s3cret"

	seen := &syncBuffer{}
	c := newCluster(t, sink{put: func(env sdk.SinkEnv, _ []sdk.Record) error {
		_, _ = io.WriteString(seen, env.Config.String("url")+";"+env.Config.String("pin"))
		return errors.New("cannot post to " + env.Config.String("url"))
	}})
	c.produce("in", "=a")
	w := c.start()

	shown := w.want(configRequest("s", "Sink", "topics=in", "url="+hook), "201")
	shown += w.await("GET /connectors/s/status", "cannot post to https://hooks.example/[hidden]")
	shown += w.do("GET /connectors/s/tasks") + w.do("GET /connectors?expand=info&expand=status") + w.log.String()
	if strings.Contains(shown, "s3cret") {
		t.Errorf("a secret in %s", shown)
	}

	// The stored path stays, but never goes to another host.
	config := w.want("GET /connectors/s/config", `"url":"https://hooks.example/[hidden]"`)[4:]
	w.want("PUT /connectors/s/config "+strings.Replace(config, "hooks.", "other.", 1), "400", "send the secret itself")
	w.want("PUT /connectors/s/config "+strings.Replace(config, "{", `{"pin":"edited",`, 1), "200")
	seen.await(t, hook+";edited")
}

func TestBadRequestsAreRefused(t *testing.T) {
	w := newCluster(t, sink{}).start("connector.client.config.override.policy=Principal")
	for line, want := range map[string]string{
		`POST /connectors {"name": "s"`:                                                  "400",
		`POST /connectors {"name": "s", "config": {"topics": ["a"]}}`:                    "must be a string",
		`POST /connectors {"name": "s"}}, "initial_state": "STOPPED"}`:                   "ends at byte 13",
		`POST /connectors {"name": "s", "initial_state": "asleep"}}`:                     "initial_state",
		`POST /connectors {"name": "s", "initial_state": "asleep"}`:                      "initial_state",
		`POST /connectors {"name": "` + strings.Repeat("s", 512<<10) + `"}`:              "413",
		`POST /connectors {"name": "a\nb", "config": {"connector.class": "Sink"}}`:       "control characters",
		configRequest("s", "Sink", "topics=in", "consumer.override.bootstrap.servers=x"): "does not allow overriding",
		configRequest("s", "Sink", "topics=in", "errors.deadletterqueue.topic.name=in"):  "its own dead letters",
		configRequest("s", "Sink", "topics=in", "value.converter=Missing"):               "value.converter",
		configRequest("s", "Sink", "topics=in", "transforms=a"):                          "transforms.a.type",
		configRequest("s", "Sink", "topics.regex=("):                                     "topics.regex",
		"GET /connectors/s/tasks/x/status":                                               "404",
	} {
		w.want(line, want)
	}
	if got := w.do(configRequest("s", "Sink", "topics=in"), "Sec-Fetch-Site", "cross-site"); !strings.HasPrefix(got, "403") {
		t.Errorf("from another origin: %s", got)
	}
	w.want("GET /connectors", "200 []")
}

// newClusterWithLogins has the users admin, operator, reader and other, whose password is pw.
func newClusterWithLogins(t *testing.T) *cluster {
	t.Parallel()
	broker := apptest.Broker(t,
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "connection.failed.authentication.delay.ms=0",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required `+
			`username="admin" password="pw" user_admin="pw" user_reader="pw" user_other="pw" user_operator="pw";`,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin")
	admin := testclient.Connect(t, broker, kgo.SASL(plain.Auth{User: "admin", Pass: "pw"}.AsMechanism())).Admin
	grant := kadm.NewACLs().Allow("User:reader").Topics("connect-configs").ResourcePatternType(kadm.ACLPatternLiteral)
	if _, err := admin.CreateACLs(t.Context(), grant.Operations(kadm.OpDescribeConfigs)); err != nil {
		t.Fatal(err)
	}
	grant = kadm.NewACLs().Allow("User:operator").Topics("connect-configs").ResourcePatternType(kadm.ACLPatternLiteral)
	if _, err := admin.CreateACLs(t.Context(), grant.Operations(kadm.OpAlterConfigs)); err != nil {
		t.Fatal(err)
	}
	return &cluster{t: t, connectors: []sdk.Connector{numbers{events: &syncBuffer{}}}, client: map[string]string{
		"bootstrap.servers": broker, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
		"sasl.username": "admin", "sasl.password": "pw",
	}}
}

func (w worker) as(user, password string) worker {
	w.user, w.password = user, password
	return w
}

func TestTheClustersLoginsAndACLsApplyToTheAPI(t *testing.T) {
	nobody := newClusterWithLogins(t).start()
	as := nobody.as
	for _, line := range []string{"GET /", "GET /connectors", "GET /metrics", "GET /nothing", configRequest("n", "Numbers")} {
		nobody.want(line, "401")
		as("admin", "wrong").want(line, "401")
		as("other", "pw").want(line, "403", "klamm acl grant other")
	}
	as("operator", "pw").put("n", "Numbers")
	as("reader", "pw").want("GET /connectors", `["n"]`)
	as("reader", "pw").want("DELETE /connectors/n", "403", "alter-configs")
	nobody.want("GET /health", "200")
}

func TestAWorkerWithoutLoginsStaysOnThisMachine(t *testing.T) {
	c := &cluster{client: map[string]string{"bootstrap.servers": "127.0.0.1:1"}}
	for setting, want := range map[string]string{
		"listeners=http://0.0.0.0:0":               "--insecure-listen",
		"rest.extension.classes=com.example.Guard": "extensions in Java",
		"rest.extension.classes=org.apache.kafka.connect.rest.basic.auth.extension.BasicAuthSecurityRestExtension": "asks for logins",
	} {
		if _, err := c.newService(io.Discard, setting); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", setting, err, want)
		}
	}
}
