package debug

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/node/nodeconfig"
)

// checkConfig checks the configuration of a node, and whether this machine reaches the controllers that it names. It returns an
// error if there is no such file.
func (d *doctor) checkConfig(c *cobra.Command, file string) error {
	cfg, err := d.start.Node(d.a, c, nodeconfig.Source{File: file, Environment: d.a.Environ, InsecureListen: true})
	if err != nil {
		f := failure.From(err)
		switch f.Code {
		case failure.CodeConfig:
			d.say(check{"config", bad, f.Why, "klamm config check " + file})
		case failure.CodeStart:
			d.say(check{"config", bad, f.What + "; " + f.Why, f.Try})
		default:
			return err
		}
		return nil
	}
	d.adopt(c, &cfg, file)
	if advice := append(cfg.Warnings, cfg.Advice()...); len(advice) > 0 {
		d.say(check{"config", warn, strings.Join(advice, "\n"), "klamm config check " + file})
	} else {
		d.say(check{"config", ok, file + " is valid", ""})
	}
	d.say(checkWALDirs(&cfg)...)
	if cfg.Store != nil {
		d.say(checkConfiguredStore(c.Context(), *cfg.Store, file))
	}
	if len(cfg.Voters) == 0 {
		return nil
	}
	failures := make([]string, len(cfg.Voters))
	ctx, cancel := context.WithTimeout(c.Context(), answerTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i, a := range cfg.Voters {
		wg.Go(func() {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", a.HostPort())
			if err != nil {
				failures[i] = strings.TrimPrefix(err.Error(), "dial tcp ")
				return
			}
			_ = conn.Close()
		})
	}
	wg.Wait()
	var silent []string
	for _, f := range failures {
		if f != "" {
			silent = append(silent, f)
		}
	}
	if len(silent) == 0 {
		d.say(check{"controllers", ok, "all that are named accept connections", ""})
		return nil
	}
	d.say(check{"controllers", warn, strings.Join(silent, "\n"), "start these nodes, or correct their addresses in " + file})
	return nil
}

// adopt makes the other checks use the directories and ports of a configuration, and its broker unless the user names one.
func (d *doctor) adopt(c *cobra.Command, cfg *nodeconfig.Config, file string) {
	if !c.Flags().Changed("data-dir") {
		d.dirs = slices.Concat(cfg.LogDirs, []string{cfg.MetadataDir}, cfg.WALDirs)
	}
	d.file, d.ports = file, nil
	broker := ""
	for _, l := range cfg.Listeners {
		if l.Port == 0 {
			continue
		}
		p := port{number: l.Port, try: fmt.Sprintf("another address for %s in listeners of %s", l.Name, file)}
		if len(l.Hosts) > 0 {
			p.host = l.Hosts[0]
		}
		d.ports = append(d.ports, p)
		if broker == "" && !l.Controller {
			if p.host == "" || net.ParseIP(p.host).IsUnspecified() {
				p.host = "localhost"
			}
			broker = p.addr()
			d.a.SetDefaultBroker(broker, file)
		}
	}
	host, digits, _ := net.SplitHostPort(cfg.AdminListener)
	if number, _ := strconv.Atoi(digits); number > 0 {
		d.ports = append(d.ports, port{host, number, "another address in admin.listener of " + file})
	}
}
