package run

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
)

func TestARegistryWithoutACertificateNamesThePrefixOfItsKeys(t *testing.T) {
	cfg, err := nodeconfig.Dev("/memory", "127.0.0.1:0", []string{
		"klamm.services=registry", "klamm.registry.listeners=https://127.0.0.1:0", "klamm.registry.kafkastore.bootstrap.servers=127.0.0.1:1",
	})
	if err != nil {
		t.Fatal(err)
	}
	stop, err := (&beside{app: &app.App{Env: func(string) string { return "" }}}).start(cfg, node.Info{}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	defer stop()
	if err == nil || !strings.Contains(err.Error(), "ssl.keystore.location") || !strings.Contains(err.Error(), "prefix klamm.registry.") {
		t.Errorf("got %v", err)
	}
}

func TestAServiceConnectsToTheListenerWithTheProtocolThatItAsksFor(t *testing.T) {
	cfg := nodeconfig.Config{Broker: true, InterBroker: "INSIDE", Listeners: []nodeconfig.Listener{
		{Name: "CONTROLLER", Protocol: "PLAINTEXT", Controller: true},
		{Name: "INSIDE", Protocol: "PLAINTEXT"},
		{Name: "OUTSIDE", Protocol: "SASL_PLAINTEXT"},
	}}
	info := node.Info{Addr: "inside:1", ClientAddr: "outside:2"}

	for protocol, want := range map[string]string{"": "outside:2", "SASL_PLAINTEXT": "outside:2", "plaintext": "inside:1"} {
		got, err := (&beside{}).listenerProperties(cfg, info, map[string]string{"security.protocol": protocol}, "")
		if err != nil || got["bootstrap.servers"] != want {
			t.Errorf("with %q: %v, %v", protocol, got, err)
		}
	}
}
