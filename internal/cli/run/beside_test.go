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
