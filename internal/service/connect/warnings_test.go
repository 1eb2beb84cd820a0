package connect_test

import (
	"fmt"
	"strings"
	"testing"

	sdk "github.com/klamm/klamm/connect"
)

func TestStatusOfARunningTaskHasItsLastWarningsWithoutSecrets(t *testing.T) {
	c := newCluster(t, sink{put: func(env sdk.SinkEnv, records []sdk.Record) error {
		for _, r := range records {
			env.Warn("rows\ndiffer", "event", "test", "table", r.Value)
		}
		return nil
	}})
	c.produce("in", strings.Fields("=a =b =c =d =e =f =g =h =i =j =j =hunter22 =last")...)
	w := c.start()
	w.put("s", "Sink", "topics=in", "pin=hunter22")

	got := w.await("GET /connectors/s/status", `"warnings":["rows differ (table=c)",`, `"rows differ (table=last)"]`)
	if strings.Count(got, "RUNNING") != 2 || strings.Count(got, "rows differ") != 10 || strings.Contains(got, "hunter22") {
		t.Errorf("the status is %s", got)
	}
	w.log.await(t, "event=test", "table=last")
}

func TestANullStaysUnlessAStepIsToldToReplaceItAndThenThatWarns(t *testing.T) {
	seen := &syncBuffer{}
	c := newCluster(t, sink{put: func(env sdk.SinkEnv, records []sdk.Record) error {
		for _, r := range records {
			fmt.Fprintln(seen, env.Name, r.Value.(*sdk.Struct).Get("state"))
		}
		return nil
	}})
	c.produce("in", `={"schema":{"type":"struct","fields":[{"field":"state","type":"string","optional":true,"default":"new"}]},
		"payload":{"state":null}}`)
	w := c.start()

	json := []string{"topics=in", "value.converter=JsonConverter"}
	w.put("a", "Sink", append(json, "value.converter.replace.null.with.default=true")...)
	w.await("GET /connectors/a/status", "RUNNING", "set value.converter.replace.null.with.default=false (field=state)")

	flatten := append(json, "transforms=f", "transforms.f.type=Flatten$Value")
	w.put("b", "Sink", append(flatten, "transforms.f.replace.null.with.default=true")...)
	w.await("GET /connectors/b/status", "RUNNING", "set transforms.f.replace.null.with.default=false (field=state)")

	w.put("c", "Sink", flatten...)
	seen.await(t, "a new", "b new", "c <nil>")
	if log := w.log.String(); strings.Count(log, "connect_null_replaced") != 2 {
		t.Errorf("the log is %s", log)
	}
}

func TestStatusOfATaskHasItsStallWithoutSecretsUntilItEnds(t *testing.T) {
	release := make(chan struct{})
	c := newCluster(t, sink{put: func(env sdk.SinkEnv, _ []sdk.Record) error {
		end := env.Stall("waits for the lock of hunter22")
		go func() {
			<-release
			end()
			env.Warn("released", "event", "test")
		}()
		return nil
	}})
	c.produce("in", "=a")
	w := c.start()
	w.put("s", "Sink", "topics=in", "pin=hunter22")

	during := w.await("GET /connectors/s/status", `"trace":"waits for the lock of`)
	close(release)
	after := w.await("GET /connectors/s/status", "released")

	if strings.Count(during, "RUNNING") != 2 || strings.Contains(during, "hunter22") || strings.Contains(after, "trace") {
		t.Errorf("the status was %s, and then %s", during, after)
	}
}
