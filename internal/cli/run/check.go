package run

import (
	"fmt"
	"log/slog"
	"net"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/services"
)

// Checks returns the checks that a node and a standalone service make at their start.
func Checks() nodefile.Checks {
	return nodefile.Checks{Node: checkNode, Service: checkAlone}
}

// checkNode reads a node's configuration, and builds the node's network and its services as klamm server does, but with
// listeners that open no socket. So it fails where the start would, except for the data on its disks and other programs' ports.
func checkNode(a *app.App, c *cobra.Command, source nodeconfig.Source) (nodeconfig.Config, error) {
	cfg, err := nodefile.ReadConfig(c, source)
	if err != nil {
		return cfg, err
	}

	s := &beside{app: a, insecure: source.InsecureListen, private: configFiles(source.File, a.Environ, source.Overrides)}
	if err := s.check(cfg); err != nil {
		return cfg, nodefile.Invalid(source.File, err)
	}
	return cfg, checkNotLost(cfg, node.OSHost(), source.File)
}

func (s *beside) check(cfg nodeconfig.Config) error {
	var ports plannedPorts
	for _, l := range cfg.Listeners {
		for _, host := range l.Hosts {
			if _, err := ports.listen("tcp", net.JoinHostPort(host, strconv.Itoa(l.Port))); err != nil {
				return err
			}
		}
	}

	env := checkingEnv(&ports)
	if err := s.equip(new(node.Host), cfg, env.Logger); err != nil {
		return err
	}
	if err := node.Check(cfg, ports.listen); err != nil {
		return err
	}

	// No service connects before it runs, so any address will do.
	info := node.Info{Addr: app.DefaultBroker, ClientAddr: app.DefaultBroker}
	for _, kind := range nodefile.EnabledServices(cfg) {
		if _, err := s.open(kind, cfg, info, env); err != nil {
			return describeStart(kind, err)
		}
	}
	return nil
}

// checkAlone builds a service that runs alone, with listeners that open no socket. values are the properties in its file.
func checkAlone(a *app.App, c *cobra.Command, kind services.Kind, source nodeconfig.Source, values map[string]string) error {
	if kind.UsersOnly {
		a.DoWithoutLogin()
	}

	config, err := kind.Parse(values, services.Process{Environ: a.Environ, Insecure: source.InsecureListen})
	if err != nil {
		return nodefile.Invalid(source.File, err)
	}

	env := checkingEnv(new(plannedPorts))
	if err := chooseCluster(a, c, config.Client, &env); err != nil {
		return err
	}
	if _, err := config.Open(env); err != nil {
		return nodefile.Invalid(source.File, describeStart(kind, err))
	}
	return nil
}

func checkingEnv(ports *plannedPorts) service.Env {
	return service.Env{Listen: ports.listen, Logger: slog.New(slog.DiscardHandler), Metrics: prometheus.NewRegistry()}
}

func describeStart(kind services.Kind, err error) error {
	return fmt.Errorf("%s cannot start: %w", kind.Title, err)
}
