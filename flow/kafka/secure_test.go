package kafka_test

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/kafka"
	"github.com/klamm/klamm/internal/cli/apptest"
)

func TestSourcesAndSinksLogInOverTLSOrSayWhyNot(t *testing.T) {
	t.Parallel()
	broker, trusting := apptest.SecureBroker(t, "group.initial.rebalance.delay.ms=0")
	cluster := func(config *tls.Config, password string) kafka.Cluster {
		return kafka.Cluster{Brokers: []string{broker}, TLS: config, SASL: plain.Auth{User: "app", Pass: password}.AsMechanism()}
	}
	write := func(c kafka.Cluster) error {
		return flow.Of(record{Value: "private"}).To(t.Context(), kafka.To(c, "in", kafka.SinkOptions[int, string]{}))
	}
	read := func(c kafka.Cluster) ([]record, error) {
		return kafka.From(c, "in", options{Group: "g"}).Take(1).Collect(t.Context())
	}

	if err := write(cluster(trusting, "right")); err != nil {
		t.Fatal(err)
	}
	for want, c := range map[string]kafka.Cluster{
		"SASL_AUTHENTICATION_FAILED": cluster(trusting, "hunter2"),
		"certificate":                cluster(&tls.Config{}, "right"),
	} {
		_, readErr := read(c)
		for _, err := range []error{readErr, write(c)} {
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("got %v, want %s and no password", err, want)
			}
		}
	}
	if got, err := read(cluster(trusting, "right")); err != nil || len(got) != 1 || got[0].Value != "private" {
		t.Errorf("got %v, %v", got, err)
	}
}
