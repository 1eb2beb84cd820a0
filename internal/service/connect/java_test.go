//go:build unix

package connect_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

const javaConfigs = "connect-configs-klamm-java"

// startWithVendor starts a worker that has the vendor's plugin.
func (c *cluster) startWithVendor(settings ...string) worker {
	pluginPath := c.installJava()
	addVendor(c.t, pluginPath)

	return c.start(append(settings, "plugin.path="+pluginPath)...)
}

// awaitCopy waits for a record in the config topic of Java's workers. An empty part stands for a tombstone.
func (c *cluster) awaitCopy(key, part string) {
	c.t.Helper()
	c.consume(javaConfigs, func(r *kgo.Record) bool {
		return string(r.Key) == key && strings.Contains(string(r.Value), part) && (part != "" || r.Value == nil)
	})
}

// awaitJVM returns the process id of the worker's nth JVM.
func (w worker) awaitJVM(n int) int {
	w.t.Helper()

	return check(strconv.Atoi(until(w.t, func() (string, bool) {
		starts := regexp.MustCompile(`connect_java_started pid=(\d+)`).FindAllStringSubmatch(w.log.String(), -1)
		if len(starts) < n {
			return w.log.String(), false
		}
		return starts[n-1][1], true
	})))
}

func hasEnded(pid int) bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }

func TestJavaIsUsedOnlyOnceAConnectorNeedsIt(t *testing.T) {
	c := newCluster(t, numbers{events: &syncBuffer{}})
	pluginPath := c.installJava()
	w := c.start("plugin.path=" + pluginPath)

	w.put("own", "Numbers")
	w.want(configRequest("q", vendorClass), "400", "klamm connect plugins add")

	addVendor(t, pluginPath)
	w.want("GET /connector-plugins", `"class":"`+vendorClass+`","type":"source","version":"1.0","runtime":"java"`)
	w.want(configRequest("q", vendorClass, "value.converter=JsonConverter"), "400",
		"no Java plugin has the converter org.apache.kafka.connect.json.JsonConverter")
	w.want(configRequest("own", "Numbers", "klamm.runtime=java"), "400", "no Java plugin has the connector test.NumbersConnector")
	w.want(configRequest("a%2Fb", vendorClass), "400", "choose another")
	w.want(configRequest("q", vendorClass, "tasks.max=101"), "400", "limit of 100")
	if strings.Contains(c.topics()+w.log.String(), "java") {
		t.Fatalf("Java was used: %s", c.topics())
	}

	w.put("q", "QueueSource", "pin=open-sesame")
	w.want("GET /connectors/q/status", `"type":"source","runtime":"java"`, "Klamm lacks the connector QueueSource")
	c.awaitCopy("connector-q", "open-sesame")

	w.want("PUT /connectors/q/pause", "202")
	c.awaitCopy("target-state-q", "PAUSED")
	w.want("DELETE /connectors/q", "204")
	c.awaitCopy("connector-q", "")
}

func TestThePasswordsOfJavaPluginsStayHidden(t *testing.T) {
	c := newCluster(t)
	c.environ = []string{"PIN=from-provider"}
	w := c.startWithVendor("config.providers=env", "config.providers.env.class=EnvVarConfigProvider")

	w.want(configRequest("q", vendorClass, "pin=open-sesame", "user=${env:TYPO}"), "400", "user: ${env:TYPO} cannot be read")

	shown := w.want(configRequest("q", vendorClass, "pin=first-guess"), "400", "pin: [hidden] is wrong")
	shown += w.want(configRequest("q", vendorClass, "pin=open-sesame", "user=${env:PIN}"), "201", `"pin":"[hidden]"`)
	shown += w.want(configRequest("q", vendorClass, "pin=[hidden]", "user=${env:PIN}"), "200")
	shown += w.want(`PUT /connector-plugins/QueueSource/config/validate {"name": "q", "pin": "[hidden]", "connector.class": "`+
		vendorClass+`"}`, `"errors":[]`)

	// A plugin may copy secrets to other keys of its tasks.
	c.awaitCopy("connector-q", "open-sesame")
	c.produce(javaConfigs, `task-q-0={"properties": {"login": "from-provider/open-sesame"}}`, `commit-q={"tasks": 1}`)
	shown += w.await("GET /connectors/q/tasks", `"login":"[hidden]/[hidden]"`)
	shown += w.log.await(t, "login with [hidden] failed")

	// A worker without the plugin knows the passwords too.
	w.stop()
	c.environ = nil
	shown += c.start().await("GET /connectors?expand=info&expand=status", `"pin":"[hidden]"`, "FAILED", "plugins add")

	if secret := regexp.MustCompile("first-guess|open-sesame|from-provider").FindString(shown); secret != "" {
		t.Errorf("%s shows in %s", secret, shown)
	}
}

func TestOnlyAdministratorsConfigureJavaConnectors(t *testing.T) {
	c := newClusterWithLogins(t)
	w := c.startWithVendor()
	admin, operator := w.as("admin", "pw"), w.as("operator", "pw")

	operator.put("own", "Numbers")
	admin.put("q", vendorClass, "pin=open-sesame")

	for _, line := range []string{
		configRequest("other", vendorClass),
		configRequest("own", vendorClass),
		configRequest("q", "Numbers", "pin=[hidden]"),
		`POST /connectors {"name": "other", "config": {"connector.class": "QueueSource"}}`,
		`PATCH /connectors/q/config {"file": "/etc/passwd"}`,
		`PUT /connector-plugins/QueueSource/config/validate {"connector.class": "QueueSource"}`,
	} {
		operator.want(line, "403", "only an administrator")
	}

	w.as("reader", "pw").want("GET /connectors/q/status", `"runtime":"java"`)
	operator.want("PUT /connectors/q/pause", "202")
	operator.want("DELETE /connectors/q", "204")
}

func TestAPluginFindsTheBrokersAndTheLoginInTheWorkersFile(t *testing.T) {
	w := newClusterWithLogins(t).startWithVendor().as("admin", "pw")

	for _, key := range []string{"bootstrap.servers", "security.protocol", "sasl.jaas.config"} {
		w.put("q", vendorClass, "pin=open-sesame", "worker.key="+key)
	}
}

func TestTheFilesOfAJVMAreOutOfReach(t *testing.T) {
	c := newCluster(t, numbers{events: &syncBuffer{}})
	w := c.startWithVendor("config.providers=dir", "config.providers.dir.class=DirectoryConfigProvider",
		"config.providers.dir.param.allowed.paths="+os.TempDir()+",/proc")
	w.put("q", vendorClass, "pin=open-sesame")

	if runtime.GOOS != "linux" {
		t.Skip("it finds the JVM's directory in /proc")
	}
	proc := fmt.Sprint("/proc/", w.awaitJVM(1))
	dir := regexp.MustCompile(`@([^\x00]+)/classpath`).FindStringSubmatch(string(check(os.ReadFile(proc + "/cmdline"))))[1]

	for _, file := range check(os.ReadDir(dir)) {
		if strings.Contains(string(check(os.ReadFile(filepath.Join(dir, file.Name())))), "bootstrap.servers") {
			t.Errorf("the worker's connection is on the disk, in %s", file.Name())
		}
	}

	for _, file := range []string{dir + ":identity.jks", proc + "/fd:3"} {
		w.want(configRequest("own", "Numbers", "topic=${dir:"+file+"}"), "400", "the keys of a node or the worker")
	}
}

func TestTheJVMIsReplacedAndEndsWithItsWorker(t *testing.T) {
	c := newCluster(t)
	pluginPath := c.installJava()
	addVendor(t, pluginPath)
	w := c.start("plugin.path=" + pluginPath)
	w.put("q", vendorClass, "pin=open-sesame")

	for i, fault := range []func(pid int){
		func(pid int) { check(0, syscall.Kill(pid, syscall.SIGKILL)) },
		func(int) { writeJar(t, filepath.Join(pluginPath, "more.jar"), "sink.SinkConnector", "com.vendor.Sink") },
		func(int) { check(c.cl.Admin.DeleteTopics(t.Context(), javaConfigs)) },
	} {
		pid := w.awaitJVM(i + 1)
		fault(pid)

		w.awaitJVM(i + 2)
		if !hasEnded(pid) {
			t.Fatalf("after fault %d, two JVMs run", i)
		}
		c.awaitCopy("connector-q", vendorClass)
	}

	pid := w.awaitJVM(4)
	w.stop()
	if !hasEnded(pid) {
		t.Error("the JVM has outlived its worker")
	}
}

func TestACopyThatABrokerHasCreatedIsReplaced(t *testing.T) {
	c := newCluster(t)
	check(c.cl.Admin.CreateTopic(t.Context(), 2, 1, nil, javaConfigs))

	c.startWithVendor().await(configRequest("q", vendorClass, "pin=open-sesame"), `"tasks":[`)
	c.awaitCopy("connector-q", vendorClass)
}

func TestTheJVMEndsWhenTheOffsetsAreLost(t *testing.T) {
	c := newCluster(t)
	w := c.startWithVendor()
	w.put("q", vendorClass, "pin=open-sesame")

	pid := w.awaitJVM(1)
	check(c.cl.Admin.DeleteTopics(t.Context(), "connect-offsets"))
	until(t, func() (string, bool) { return "the JVM still runs", hasEnded(pid) })
}

func TestAJVMThatCannotStartSaysWhy(t *testing.T) {
	c := newCluster(t)
	c.environ = []string{"KAFKA_OPTS=-Xwrong"}
	w := c.startWithVendor()

	w.want(configRequest("q", vendorClass), "503", "Unrecognized option: -Xwrong")
	w.want("GET /connectors", "[]")
	w.want("GET /health", "200")
}

func TestTheStatusOfAJVMOutsideItsGroupDoesNotCount(t *testing.T) {
	c := newCluster(t)
	w := c.startWithVendor()
	w.put("q", vendorClass, "pin=open-sesame")

	c.produce("connect-status-klamm-java", `status-connector-q={"state": "RUNNING", "worker_id": "gone:1"}`)
	w.await("GET /connectors/q/status", `"state":"UNASSIGNED","worker_id":"gone:1"`)
}

func TestARefusalNamesTheSetWithTheClass(t *testing.T) {
	const (
		sink      = "org.apache.iceberg.connect.IcebergSinkConnector"
		transform = "transforms.t.type=io.debezium.connector.mongodb.transforms.ExtractNewDocumentState"
	)
	c := newCluster(t, numbers{events: &syncBuffer{}})
	w := c.startWithVendor()

	w.want(configRequest("q", sink), "400", "klamm connect plugins add iceberg")
	w.want(configRequest("q", "IcebergSink"), "400", "klamm connect plugins add iceberg")
	w.want("PUT /connector-plugins/"+sink+"/config/validate {}", "404", "klamm connect plugins add iceberg")

	// Only Java has the first class, only Klamm the second, and neither the third.
	w.want(configRequest("q", vendorClass, "transforms=t", transform), "400", "klamm connect plugins add mongodb")
	w.want(configRequest("q", "Numbers", "transforms=t", transform), "400", "klamm connect plugins add mongodb")
	w.want(configRequest("q", "com.example.Sink"), "400", "klamm connect plugins add ZIP")

	w.want(configRequest("q", vendorClass, "key.converter=io.apicurio.registry.utils.converter.AvroConverter"),
		"400", "add it with: klamm connect plugins add avro")
	w.want(configRequest("q", vendorClass, "key.converter=io.confluent.connect.avro.AvroConverter"),
		"400", "klamm connect plugins add avro", "key.converter.apicurio.registry.url=")

	// This is what a takeover finds.
	c.produce("connect-configs", `connector-old={"properties": {"name": "old", "connector.class": "`+sink+`"}}`)
	w.await("GET /connectors/old/status", "FAILED", "klamm connect plugins add iceberg")
}

func TestAConnectorOfJavasWorkersIsAdoptedOnceItsPluginIsAdded(t *testing.T) {
	c := newCluster(t)
	pluginPath := c.installJava()
	w := c.start("plugin.path=" + pluginPath)
	w.await("GET /health", "200")

	const stored = `{"properties": {"name": %q, "connector.class": "` + vendorClass + `", "pin": "unchecked"}%s}`
	c.produce("connect-configs",
		"connector-q="+fmt.Sprintf(stored, "q", ""), "task-q-0="+fmt.Sprintf(stored, "q", ""), `commit-q={"tasks": 1}`,
		"connector-custom="+fmt.Sprintf(stored, "custom", `, "klamm_runtime_v1": {"name": "klamm"}`))
	w.await("GET /connectors/q/status", "FAILED", "klamm connect plugins add")

	addVendor(t, pluginPath)
	c.awaitCopy("connector-q", "unchecked")
	w.want("GET /connectors/q", `"pin":"[hidden]"`)

	// No administrator has sent this one to Java.
	w.want("POST /connectors/custom/restart", "204")
	w.await("GET /connectors/custom/status", "FAILED", `"type":"unknown"}`)
}
