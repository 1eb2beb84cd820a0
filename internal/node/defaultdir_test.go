package node

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/node/nodeconfig"
)

func TestOnlyANodeWithDataThereUsesTheDefaultDirectory(t *testing.T) {
	read := func(more ...string) nodeconfig.Config {
		t.Helper()
		lines := append([]string{"node.id=1", "listeners=PLAINTEXT://127.0.0.1:0", "admin.listener="}, more...)
		cfg, err := nodeconfig.Read(nodeconfig.Source{File: "f", Overrides: lines})
		if err != nil {
			t.Fatal(err)
		}
		return cfg
	}

	h := MemHost()
	for _, cfg := range []nodeconfig.Config{read(), read("log.dirs="), read("metadata.log.dir=meta")} {
		_, formatErr := Format(cfg, h, nil)
		_, startErr := New(cfg, h, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
		for _, err := range []error{CheckDirs(cfg, h), formatErr, startErr} {
			if err == nil || !strings.Contains(err.Error(), "write log.dirs=") {
				t.Errorf("with %v: %v", cfg.Static, err)
			}
		}
	}

	if _, err := Format(read("log.dir=/tmp/kafka-logs"), h, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := New(read(), h, slog.New(slog.DiscardHandler), prometheus.NewRegistry()); err != nil {
		t.Errorf("with its data: %v", err)
	}
}
