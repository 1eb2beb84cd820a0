package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"syscall"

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
	for _, dir := range slices.Concat(cfg.Dirs(), cfg.WALDirs) {
		if err := checkIsDirectory(dir); err != nil {
			return err
		}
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

// checkIsDirectory refuses a path that is a file, or is below one. A node creates a directory that does not exist.
func checkIsDirectory(path string) error {
	if info, err := os.Stat(path); err == nil && !info.IsDir() || errors.Is(err, syscall.ENOTDIR) {
		return fmt.Errorf("%s is a file or below one, so the node cannot keep data there; name a directory", path)
	}
	return nil
}
