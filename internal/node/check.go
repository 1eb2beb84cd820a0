package node

import (
	"log/slog"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/node/admin"
	"github.com/klamm/klamm/internal/node/membership"
	"github.com/klamm/klamm/internal/node/nodeconfig"
)

// Check takes those steps of a node's start that depend only on its configuration and the files that this names: the client
// of the store, the certificates, the logins and the admin listener. It returns the error with which the start would fail.
//
// It changes no file. listen replaces the network.
func Check(cfg nodeconfig.Config, listen func(network, addr string) (net.Listener, error)) error {
	loggers := newLoggers(slog.DiscardHandler)
	e := environment{
		cfg:      &cfg,
		host:     OSHost(),
		loggers:  loggers,
		log:      loggers.Logger("node"),
		reg:      prometheus.NewRegistry(),
		identity: new(membership.Identity),
		cluster:  membership.NewCluster(&cfg),
	}

	if err := CheckDirs(cfg, e.host); err != nil {
		return err
	}
	if _, err := openStore(&cfg, e.host); err != nil {
		return err
	}

	network, err := newNetwork(e)
	if err != nil {
		return err
	}

	_, err = admin.Open(admin.Options{
		Config:      &cfg,
		Listen:      listen,
		Loggers:     loggers,
		Registerer:  e.reg,
		Logins:      network.logins,
		Credentials: network.credentials,
	})
	return err
}
