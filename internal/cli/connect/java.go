package connect

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/run"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/service/connect/install"
	"github.com/klamm/klamm/internal/service/connect/java"
	"github.com/klamm/klamm/internal/service/connect/rest"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connectclient"
)

const javaCaveat = "Klamm's guarantees and file guards do not apply there"

func sayRunsInJava(a *app.App, name, reason string) {
	a.Say("connector %s runs in Java, because %s; %s", name, reason, javaCaveat)
}

// allowForJava gives the worker time to start a JVM, unless the user has set a limit.
func allowForJava(a *app.App, w *connectclient.Client) {
	if !a.TimeoutSet() {
		w.Timeout += rest.JavaTimeout
	}
}

// checkInJava has the plugins of a connector validate it. Java's API has no way to read records without effects.
func checkInJava(a *app.App, c *cobra.Command, worker *spec.Worker, config map[string]string) error {
	err := withTemporaryJava(a, c, worker, func(ctx context.Context, api *java.API) error {
		for _, warning := range api.Warnings(config) {
			a.Say("warning: %s", warning)
		}

		validation, err := api.Validate(ctx, config)
		if err != nil {
			return err
		}
		return validation.Err()
	})
	if err != nil {
		return &failure.Error{
			Code: failure.CodeUnhealthy, What: "connector " + config["name"] + " would not work", Why: err.Error(),
		}
	}

	a.Say("connector %s passed the check of its plugins, which may not have tried the other system", config["name"])
	return nil
}

// localPlugins returns the plugins of this binary and the Java plugins of this machine.
func localPlugins(a *app.App, home install.Home, all bool) ([]rest.Plugin, error) {
	worker, err := spec.ParseWorker(map[string]string{spec.KeyPluginsDir: home.Dir}, "", a.Environ)
	if err != nil {
		return nil, err
	}
	worker.Connectors = run.Connectors(a)

	plugins, err := rest.InstalledPlugins(worker, all)
	if err != nil {
		a.Say("warning: %v", err)
	}
	return plugins, nil
}

// localKeys returns the keys of one of localPlugins.
func localKeys(a *app.App, c *cobra.Command, home install.Home, class string) (keys []rest.KeyDefinition, err error) {
	plugins, err := localPlugins(a, home, true)
	if err != nil {
		return nil, err
	}

	plugin, ok := rest.FindPlugin(plugins, class)
	if !ok {
		return nil, failure.NotFound("plugin", class, cmp.Or(spec.AddCommand(class), "klamm connect plugins --all"))
	}
	if plugin.Runtime == "" {
		return plugin.Keys(), nil
	}

	w, err := run.DefaultWorker(a, c, spec.KeyPluginsDir+"="+home.Dir)
	if err != nil {
		return nil, err
	}
	err = withTemporaryJava(a, c, w.Options.Worker, func(ctx context.Context, api *java.API) error {
		return api.Keys(ctx, plugin.Class, &keys)
	})
	return keys, err
}

func withTemporaryJava(a *app.App, c *cobra.Command, worker *spec.Worker, f func(context.Context, *java.API) error) error {
	// The JVM would need a minute to give up.
	if err := pingBrokers(c.Context(), a, worker); err != nil {
		return failure.Wrap(err, "Java's worker cannot start without a cluster")
	}

	ctx, cancel := context.WithTimeout(c.Context(), a.Timeout()+2*rest.JavaTimeout)
	defer cancel()

	log := slog.New(javaWarnings{warnings{app: a}})
	return java.WithTemporary(ctx, worker, log, func(api *java.API) error { return f(ctx, api) })
}

func pingBrokers(ctx context.Context, a *app.App, worker *spec.Worker) error {
	config, err := client.NewConfig(worker.Client, worker.Secret)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, a.Timeout())
	defer cancel()

	cl, err := config.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()

	return cl.Ping(ctx)
}

// javaWarnings prints the errors of a JVM without their stack traces.
type javaWarnings struct{ warnings }

func (w javaWarnings) Handle(_ context.Context, r slog.Record) error {
	for attr := range r.Attrs {
		if attr.Key == "text" {
			w.app.Say("warning: Java: %s", firstLine(attr.Value.String()))
		}
	}

	return nil
}
