package streams_test

import (
	"crypto/tls"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/streams"
)

func TestAnApplicationLogsInOverTLSOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	broker, trusting := apptest.SecureBroker(t, "group.streams.initial.rebalance.delay.ms=0")
	cl := testclient.Connect(t, broker, kgo.DialTLSConfig(trusting), kgo.SASL(plain.Auth{User: "app", Pass: "right"}.AsMechanism()),
		kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1))
	if _, err := cl.Admin.CreateTopic(t.Context(), 1, 1, nil, "word-counts"); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "lines", Value: []byte("a b")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	run := func(config *tls.Config, password string) error {
		app, err := streams.New(wordCount(), streams.Config{
			ApplicationID: "app", Brokers: []string{broker}, TLS: config, SASL: plain.Auth{User: "app", Pass: password}.AsMechanism(),
			InMemory: true, Bounded: true, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		return app.Run(t.Context())
	}
	for want, err := range map[string]error{"SASL_AUTHENTICATION_FAILED": run(trusting, "wrong"), "certificate": run(&tls.Config{}, "right")} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want %s", err, want)
		}
	}
	if err := run(trusting, "right"); err != nil {
		t.Fatal(err)
	}
	if ends, err := cl.Admin.ListEndOffsets(t.Context(), "word-counts"); err != nil || ends["word-counts"][0].Offset < 2 {
		t.Errorf("%v, %v", ends, err)
	}
}
