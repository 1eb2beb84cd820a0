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
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/service"
)

func TestARestartDoesNotHideThatAStateTopicIsLost(t *testing.T) {
	const connector = `{"name":"c","initial_state":"STOPPED","config":{"connector.class":"FileStreamSink","topics":"t","file":"f"}}`
	writes := map[string]struct{ path, body, topic string }{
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
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			broker, err := klamm.Start(ctx, klamm.Options{})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { broker.Close() })
			client := map[string]string{"bootstrap.servers": broker.Addr()}

			first, stop := start(t, kind, client)
			post(t, first.Service().URL()+write.path, write.body)
			stop()
			deleteTopic(t, broker.Addr(), write.topic)

			second, _ := start(t, kind, client)
			for {
				second.Health.Check(ctx)
				problem := second.Health.Problem()
				if problem != nil && problem.Reason == service.UnsafeTopic {
					return
				}
				if !backoff.Sleep(ctx, 50*time.Millisecond) {
					t.Fatalf("without its topic and without a request, the service's problem is %v", problem)
				}
			}
		})
	}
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
