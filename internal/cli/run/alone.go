package run

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/security/role"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/services"
)

// loadRetryDelay is the pause between two attempts to read a service's state at the start.
const loadRetryDelay = 250 * time.Millisecond

// anyURL stands in for the default URL of a service that has none, when an error suggests another port.
const anyURL = "http://localhost:9030"

// serveCommand is what tells one klamm NAME serve from the others.
type serveCommand struct {
	kind services.Kind
	// configHelp and listenHelp describe --config and --listen, and override is an example of --override.
	configHelp, listenHelp, override string
	// variables returns the keys that the environment sets. They rank between the file and the flags. It may be nil.
	variables func(environ []string) map[string]string
	// complete changes the properties once they are read. It may be nil.
	complete func(c *cobra.Command, properties map[string]string) error

	file, listen string
	overrides    []string
	insecure     bool
	level        *string
}

// attach gives a command the flags of a service that runs alone, and makes it run the service.
func (s *serveCommand) attach(a *app.App, c *cobra.Command) *cobra.Command {
	s.level = levelFlag(c)
	c.Flags().StringVar(&s.file, "config", "", s.configHelp)
	c.Flags().StringVar(&s.listen, "listen", "", s.listenHelp+" (default "+cmp.Or(s.kind.DefaultURL, "none")+")")
	c.Flags().StringArrayVar(&s.overrides, "override", nil, "property that overrides the file, as key=value (repeatable)")
	c.Flags().BoolVar(&s.insecure, "insecure-listen", false, "allow a service without authentication that other machines can reach")
	c.RunE = func(c *cobra.Command, _ []string) error { return s.run(a, c) }
	return c
}

func (s *serveCommand) run(a *app.App, c *cobra.Command) error {
	level, err := parseLevel(c, *s.level)
	if err != nil {
		return err
	}
	if err := nodefile.RefuseSecrets(c, s.overrides, "write it into the file of --config"); err != nil {
		return err
	}
	if s.kind.UsersOnly {
		a.DoWithoutLogin()
	}

	config, err := s.read(a, c)
	if err != nil {
		return &failure.Error{
			Code: failure.CodeConfig,
			What: "the configuration of " + s.kind.Title + " is invalid",
			Why:  err.Error(),
			Try:  c.CommandPath() + " --help",
		}
	}
	env, err := serviceEnv(a, c, config.Client, level)
	if err != nil {
		return err
	}

	return runAlone(c, config, env, func(ctx context.Context, loading services.Service) error {
		return load(ctx, loading, s.kind, a.Timeout(), s.kind.Title+" could not read "+config.State)
	})
}

func (s *serveCommand) read(a *app.App, c *cobra.Command) (*services.Config, error) {
	var variables map[string]string
	if s.variables != nil {
		variables = s.variables(a.Environ)
	}
	overrides := s.overrides
	if s.listen != "" {
		overrides = append(overrides, "listeners="+s.listen)
	}

	values, err := nodefile.ReadServiceProperties(s.kind, s.file, a.Environ, variables, overrides, s.override)
	if err == nil {
		err = nodefile.RefuseSlips(s.kind, values)
	}
	if err == nil && s.complete != nil {
		err = s.complete(c, values)
	}
	if err != nil {
		return nil, err
	}

	private := append(configFiles(s.file, nil, overrides), userFiles(a)...)
	return s.kind.Parse(values, services.Process{Environ: a.Environ, Insecure: s.insecure, PrivatePaths: private})
}

// serviceEnv returns the environment of a service that runs alone. configured holds the client properties from its file.
func serviceEnv(a *app.App, c *cobra.Command, configured map[string]string, level slog.Level) (service.Env, error) {
	limitMemory()
	metrics := newRegistry()
	env := service.Env{
		Listen:  net.Listen,
		Logger:  serverLogger(a, level),
		Metrics: metrics,
		Memory:  newBudget(metrics),
	}

	err := chooseCluster(a, c, configured, &env)
	return env, err
}

// chooseCluster sets how a service that runs alone connects.
func chooseCluster(a *app.App, c *cobra.Command, configured map[string]string, env *service.Env) error {
	env.Client = configured

	// The file's credentials are for the file's brokers, and the profile's for the profile's.
	if namesOwnBrokers(c, configured) {
		return nil
	}
	chosen, err := a.ClientProperties()
	maps.Copy(env.Client, chosen)
	env.Secret = func(value string) (string, error) {
		if !slices.Contains(slices.Collect(maps.Values(chosen)), value) {
			return value, nil // it is from the file, which must run nothing
		}
		return app.Secret(value)
	}
	return err
}

// namesOwnBrokers reports whether a service's properties choose the cluster, so that the profile does not apply.
func namesOwnBrokers(c *cobra.Command, properties map[string]string) bool {
	return properties["bootstrap.servers"] != "" && !c.Flags().Changed("brokers")
}

// runAlone runs a service until the command is interrupted. It logs that the service is ready once prepare has returned, and gives
// up if that fails.
func runAlone(c *cobra.Command, config *services.Config, env service.Env, prepare func(context.Context, services.Service) error) error {
	kind := config.Kind
	if kind.ProcessesRecords {
		defer raiseHeapFloor()()
	}
	instance, err := config.Open(env)
	if err != nil {
		return app.StartFailure(err, kind.Title, c.CommandPath()+" --listen "+nextPort(cmp.Or(kind.DefaultURL, anyURL)),
			c.CommandPath()+" --help")
	}

	ctx, stop := context.WithCancel(c.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { instance.Run(ctx) })

	err = instance.Prepare(ctx, prepare)
	if err == nil {
		instance.Health.Check(ctx) // so that /healthz agrees with the event
	}
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return err
	}

	log := env.Logger
	for _, e := range instance.Endpoints() {
		log = log.With(e.Name, e.URL)
	}
	log.Info("ready", "event", "ready", "version", app.Version, "login", instance.Service().RequiresLogin())
	<-ctx.Done()
	return nil
}

// load waits until a service has read its state. If that fails for longer than timeout, it returns a failure that begins with what.
func load(ctx context.Context, s services.Service, kind services.Kind, timeout time.Duration, what string) error {
	deadline := time.Now().Add(timeout)
	for {
		err := s.Load(ctx)
		if err == nil {
			return nil
		}

		// The brokers may be starting too.
		f := failure.Wrap(err, "%s", what)
		if errclass.IsDenial(err) && !kind.UsersOnly {
			f.Try = role.Remedy(kind.Name, "")
		}
		if f.Code == failure.CodeAuth || time.Now().After(deadline) || !client.Sleep(ctx, loadRetryDelay) {
			return f
		}
	}
}

// nextPort returns a service's default URL with the next port that is not the default of another.
func nextPort(defaultURL string) string {
	host, port, _ := humanize.CutLast(defaultURL, ":")
	number, _ := strconv.Atoi(port)
	next := host + ":" + strconv.Itoa(number+1)

	if slices.ContainsFunc(services.All(), func(k services.Kind) bool { return k.DefaultURL == next }) {
		return nextPort(next)
	}
	return next
}
