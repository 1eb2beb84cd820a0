package services

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/client/standby"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// stateWrite is a request that makes a service write to the topic with its state.
type stateWrite struct{ path, body, topic string }

// forEachStateTopic runs a test for each service with such a topic, beside a broker of its own.
func forEachStateTopic(t *testing.T, test func(t *testing.T, kind Kind, write stateWrite, broker string)) {
	const connector = `{"name":"c","initial_state":"STOPPED","config":{"connector.class":"FileStreamSink","topics":"t","file":"f"}}`
	writes := map[string]stateWrite{
		Registry: {"/subjects/s/versions", `{"schema":"\"string\""}`, "_schemas"},
		Connect:  {"/connectors", connector, "connect-configs"},
		SQL:      {"/ksql", `{"ksql":"CREATE TYPE name AS STRING;"}`, "_klamm-sql-default_commands"},
	}

	for _, kind := range All() {
		write, hasState := writes[kind.Name]
		if !hasState {
			continue
		}

		t.Run(kind.Name, func(t *testing.T) {
			t.Parallel()
			broker, err := klamm.Start(t.Context(), klamm.Options{})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { broker.Close() })

			test(t, kind, write, broker.Addr())
		})
	}
}

func awaitUnsafeTopic(t *testing.T, instance *Instance) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	for {
		instance.Health.Check(ctx)
		problem := instance.Health.Problem()
		if problem != nil && problem.Reason == service.UnsafeTopic {
			return
		}
		if !backoff.Sleep(ctx, 50*time.Millisecond) {
			t.Fatalf("without its records and without a request, the service's problem is %v", problem)
		}
	}
}

func TestARestartDoesNotHideThatAStateTopicIsLost(t *testing.T) {
	forEachStateTopic(t, func(t *testing.T, kind Kind, write stateWrite, broker string) {
		client := map[string]string{"bootstrap.servers": broker}

		first, stop := start(t, kind, client)
		post(t, first.Service().URL()+write.path, write.body)
		stop()
		deleteTopic(t, broker, write.topic)

		second, _ := start(t, kind, client)
		awaitUnsafeTopic(t, second)
	})
}

// The way back from a failover begins no incarnation, so nothing makes the service start again.
func TestAServiceInTheOldPrimaryReportsThatItsStateWasTruncated(t *testing.T) {
	forEachStateTopic(t, func(t *testing.T, kind Kind, write stateWrite, broker string) {
		instance, _ := start(t, kind, map[string]string{"bootstrap.servers": broker})
		post(t, instance.Service().URL()+write.path, write.body)

		cl := testclient.Connect(t, broker)
		testclient.MakeMirror(t, cl.Admin, write.topic)
		testclient.AlterTopic(t, cl.Admin, write.topic, kadm.AlterConfig{Name: mirroring.KeyStandby, Value: new("true")})

		refused, err := standby.Truncate(t.Context(), cl, "old", "reversal", []standby.Target{{Topic: write.topic}})
		if err != nil || len(refused) > 0 {
			t.Fatal(refused, err)
		}

		awaitUnsafeTopic(t, instance)
	})
}

func post(t *testing.T, url, body string) {
	t.Helper()
	response, err := http.Post(url, "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	if response.StatusCode >= http.StatusMultipleChoices {
		text, _ := io.ReadAll(response.Body)
		t.Fatalf("%s: %s %s", url, response.Status, text)
	}
}

func deleteTopic(t *testing.T, broker, topic string) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(broker))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()

	if _, err := kadm.NewClient(cl).DeleteTopic(t.Context(), topic); err != nil {
		t.Fatal(err)
	}
}
