package run

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/properties"
)

// serveFlags are the flags of a service that runs alone.
type serveFlags struct {
	file, listen string
	overrides    []string
	insecure     bool
	level        *string
}

// addServeFlags takes the descriptions of --config and --listen.
func addServeFlags(c *cobra.Command, config, listen string) *serveFlags {
	f := &serveFlags{level: levelFlag(c)}
	c.Flags().StringVar(&f.file, "config", "", config)
	c.Flags().StringVar(&f.listen, "listen", "", listen)
	c.Flags().StringArrayVar(&f.overrides, "override", nil, "property that overrides the file, as key=value (repeatable)")
	c.Flags().BoolVar(&f.insecure, "insecure-listen", false, "allow a service without logins that other machines can reach")
	return f
}

// read returns the level of the logs, and the overrides with --listen among them.
func (f *serveFlags) read(c *cobra.Command) (level slog.Level, overrides []string, err error) {
	if level, err = parseLevel(c, *f.level); err != nil {
		return 0, nil, err
	}
	if overrides = f.overrides; f.listen != "" {
		overrides = append(overrides, "listeners="+f.listen)
	}
	return level, overrides, RefuseSecrets(c, f.overrides, "write it into the file of --config")
}

// readServiceProperties reads the file of a service, if there is one, and then variables and overrides. Keys may have the prefix
// that they need in a node's file. example is an override for an error to show.
func readServiceProperties(name, file string, environ []string, variables map[string]string, overrides []string,
	example string) (values map[string]string, err error) {
	values = map[string]string{}
	if file != "" {
		if values, err = properties.Load(file, environ); err != nil {
			return nil, err
		}
	}
	maps.Copy(values, variables)
	for _, override := range overrides {
		key, value, ok := strings.Cut(override, "=")
		if !ok {
			return nil, fmt.Errorf("--override %s: write key=value, such as --override %s", override, example)
		}
		values[strings.TrimSpace(key)] = value
	}
	unprefixed := map[string]string{}
	for key, value := range values {
		if !strings.HasPrefix(key, properties.KeyProviders) {
			unprefixed[strings.TrimPrefix(key, nodeconfig.ServicePrefix(name))] = value
		}
	}
	return unprefixed, nil
}

// loader is a service that keeps its state in a topic.
type loader interface {
	Run(context.Context)
	Load(context.Context) error
}

// runLoaded runs a service until ctx ends, and calls ready once it has read its topic. If that fails for longer than timeout, it
// returns a failure that begins with what.
func runLoaded(ctx context.Context, s loader, timeout time.Duration, what string, ready func()) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.Run(running)
	}()
	defer func() { <-ended }()
	// The brokers may be starting too.
	for deadline := time.Now().Add(timeout); ctx.Err() == nil; client.Sleep(ctx, loadRetryDelay) {
		err := s.Load(ctx)
		if err == nil {
			ready()
			break
		}
		f := failure.Wrap(err, "%s", what)
		if ctx.Err() == nil && (f.Code == failure.CodeAuth || time.Now().After(deadline)) {
			stop()
			return f
		}
	}
	return nil
}
