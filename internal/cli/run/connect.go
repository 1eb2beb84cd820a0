package run

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/connector"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/connect"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/services"
)

// Connectors returns the connectors of this binary.
func Connectors(a *app.App) []sdk.Connector { return append(connector.Builtin(), a.Connectors...) }

// ConnectRun returns klamm connect run, a standalone worker.
func ConnectRun(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "run FILE...", Short: "Run the connectors in these files, until Ctrl-C", Args: app.AtLeast("FILE"),
		Long: `Run connectors in this process, for Klamm or Apache Kafka. Each file has properties or JSON. As with Java's
connect-standalone, the first file may be the worker's. Offsets are kept in the cluster, so the next run continues
where this one ended, even after a crash.`,
		Example: `  klamm connect run lines.properties -b localhost:9092
  klamm connect run connect-standalone.properties source.properties sink.json
  klamm connect run lines.properties --listen ''               # without the REST API`,
	}
	flags := AddWorkerFlags(c)
	flags.addListeners(c)
	c.RunE = func(c *cobra.Command, files []string) error {
		w, err := flags.Read(a, c, files)
		if err != nil {
			return err
		}
		w.Options.Mode = herder.Standalone
		w.Options.HTTP.AnyPort = services.Named(services.Connect).HasDefaultPort(w.Options.HTTP.Listeners)
		return w.run(a, c)
	}
	return c
}

// ConnectServe returns klamm connect serve, a distributed worker.
func ConnectServe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "serve", Short: "Run a worker that shares connectors with the others of its group", Args: app.Exactly(),
		Long: `Run a distributed Connect worker with Java's REST API, for Klamm or Apache Kafka. It keeps its state in Java's
topics, so it takes over a cluster of Java workers once they have all stopped.

If the brokers require authentication, so does the REST API, and the cluster's ACLs decide what a user may do.`,
		Example: `  klamm connect serve -b localhost:9092
  klamm connect serve --config connect-distributed.properties  # Java's file
  klamm connect serve -b localhost:9092 --listen http://localhost:8084`,
	}
	flags := AddWorkerFlags(c)
	flags.addListeners(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		w, err := flags.Read(a, c, nil)
		if err != nil {
			return err
		}
		if w.Options.Worker.Config.String("offset.storage.file.filename") != "" {
			return app.Usage(c, "offset.storage.file.filename is for a standalone worker; remove it, or use klamm connect run")
		}
		return w.run(a, c)
	}
	return c
}

// WorkerFlags are the flags that configure a worker.
type WorkerFlags struct {
	file, listen string
	overrides    []string
	insecure     bool
	level        *string
}

// AddWorkerFlags adds --config, --override and --log-level to a command.
func AddWorkerFlags(c *cobra.Command) *WorkerFlags {
	f := &WorkerFlags{level: levelFlag(c)}
	c.Flags().StringVar(&f.file, "config", "", "properties of the worker, as in Java's connect-distributed.properties")
	c.Flags().StringArrayVar(&f.overrides, "override", nil, "property of the worker that overrides the file, as key=value (repeatable)")
	return f
}

func (f *WorkerFlags) addListeners(c *cobra.Command) {
	c.Flags().StringVar(&f.listen, "listen", "", "URLs of the REST API (default "+connect.DefaultURL+")")
	c.Flags().BoolVar(&f.insecure, "insecure-listen", false, "allow a REST API without authentication that other machines can reach")
}

// Worker is a worker as the command line describes it.
type Worker struct {
	// Options are the worker's options, with its connection.
	Options connect.Options
	// Env is the worker's environment.
	Env service.Env
	// Connectors are the connectors in the files, which are valid.
	Connectors []spec.Creation
}

// Read reads the worker's configuration and the files of its connectors. A first file without connector.class is the worker's.
func (f *WorkerFlags) Read(a *app.App, c *cobra.Command, files []string) (*Worker, error) {
	level, err := parseLevel(c, *f.level)
	if err != nil {
		return nil, err
	}
	if err := nodefile.RefuseSecrets(c, f.overrides, "write it into the file of --config"); err != nil {
		return nil, err
	}
	w, workerFile := &Worker{}, f.file
	for _, file := range files {
		creation, err := ReadConnector(file)
		if err != nil {
			return nil, err
		}
		w.Connectors = append(w.Connectors, creation)
	}
	if len(files) > 1 && workerFile == "" && w.Connectors[0].Config["connector.class"] == nil {
		workerFile, files, w.Connectors = files[0], files[1:], w.Connectors[1:]
	}
	if w.Options, err = f.options(a, c, workerFile, len(files) > 0); err != nil {
		return nil, &failure.Error{
			Code: failure.CodeConfig, What: "the configuration of the worker is invalid", Why: err.Error(), Try: c.CommandPath() + " --help",
		}
	}
	worker := w.Options.Worker
	if w.Env, err = serviceEnv(a, c, worker.Client, level); err != nil {
		return nil, err
	}
	worker.Client, worker.Secret = w.Env.Client, w.Env.Secret

	worker.Reserve(configFiles(workerFile, nil, f.overrides)...)
	worker.Reserve(files...) // they hold the passwords of other connectors
	worker.Reserve(userFiles(a)...)

	for i, creation := range w.Connectors {
		worker.Trusted = append(worker.Trusted, creation.Config.Set())
		err := checkConnector(worker, creation.Config.Set())
		_, stateErr := creation.Target()
		if slices.ContainsFunc(w.Connectors[:i], func(other spec.Creation) bool { return other.Name == creation.Name }) {
			err = errors.Join(err, fmt.Errorf("name: an earlier file has the name %q too", creation.Name))
		}
		if err = errors.Join(err, stateErr); err != nil {
			try := "klamm connect plugins"
			if plugin, err := worker.Find(strings.TrimSpace(creation.Config.Set()["connector.class"])); err == nil {
				class := plugin.Definition().Class
				try += " " + class[strings.LastIndexByte(class, '.')+1:]
			}
			return nil, &failure.Error{Code: failure.CodeConfig, What: files[i] + " is not a valid connector", Why: err.Error(), Try: try}
		}
	}
	return w, nil
}

// DefaultWorker returns a worker without a file, for the cluster that the command line names. overrides are key=value.
func DefaultWorker(a *app.App, c *cobra.Command, overrides ...string) (*Worker, error) {
	return (&WorkerFlags{level: new("info"), overrides: overrides}).Read(a, c, nil)
}

// checkConnector finds what is wrong with a configuration, as far as that needs no JVM.
func checkConnector(worker *spec.Worker, config map[string]string) error {
	reason, err := worker.JavaReason(config)
	if err != nil {
		return err
	}
	if reason != "" {
		return worker.CheckForJava(config)
	}

	_, err = worker.ParseNew(config)
	return err
}

func (f *WorkerFlags) options(a *app.App, c *cobra.Command, file string, standalone bool) (o connect.Options, err error) {
	values := map[string]string{}
	if standalone { // so that it shares no offsets and no transactional ids with a distributed cluster
		values["group.id"], values["offset.storage.topic"] = "connect-standalone", "connect-standalone-offsets"
	}
	if file != "" {
		loaded, err := properties.Load(file, a.Environ)
		if err != nil {
			return o, err
		}
		maps.Copy(values, loaded)
	}
	for _, override := range f.overrides {
		key, value, ok := strings.Cut(override, "=")
		if !ok {
			return o, fmt.Errorf("--override %s: write key=value, such as --override group.id=connect-test", override)
		}
		values[strings.TrimSpace(key)] = value
	}
	for key, value := range maps.Clone(values) {
		if short, ok := strings.CutPrefix(key, services.Named(services.Connect).Prefix()); ok {
			delete(values, key)
			values[short] = value
		}
	}
	if _, isSet := values[registryclient.KeyURL]; !isSet && !namesOwnBrokers(c, values) {
		known, _ := a.Environment() // connecting to the cluster reports the same error
		if url := known.Registry[registryclient.KeyURL]; url != "" && known.OwnRegistry {
			values[registryclient.KeyURL] = url
		}
	}
	if c.Flags().Changed("listen") {
		values["listeners"] = f.listen
	}
	if err := nodefile.RefuseSlips(services.Named(services.Connect), values); err != nil {
		return o, err
	}

	o, err = connect.ParseOptions(values, "", a.Environ, Connectors(a))
	o.HTTP.Insecure = f.insecure
	return o, err
}

// ReadConnector reads the file of a connector.
func ReadConnector(file string) (spec.Creation, error) {
	creation, err := spec.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return creation, failure.NotFound("file", file, "")
	} else if err != nil {
		return creation, failure.Input(err, "could not read %s", file)
	}
	return creation, nil
}

// run runs the worker until the command is interrupted. It gives up if the worker cannot start within --timeout.
func (w *Worker) run(a *app.App, c *cobra.Command) error {
	return runAlone(c, services.Worker(w.Options), w.Env, func(ctx context.Context, worker services.Service) error {
		if err := w.start(ctx, worker.(*connect.Service), a.Timeout()); err != nil {
			f := failure.Wrap(err, "the Connect worker could not start")

			// The last line of a refused configuration is for clients of the REST API.
			if problems, _, isRefusal := strings.Cut(err.Error(), "\nYou can also find"); isRefusal {
				f.Why = problems
			}
			return f
		}
		return nil
	})
}

// start waits until the worker can run connectors, and creates those in the files.
func (w *Worker) start(ctx context.Context, worker *connect.Service, timeout time.Duration) error {
	// The first rebalance may have to wait for the session of this worker's previous process.
	starting, cancel := context.WithTimeout(ctx, timeout+w.Options.Worker.Config.Millis("session.timeout.ms"))
	defer cancel()
	if err := worker.Load(starting); err != nil {
		return err
	}

	for _, creation := range w.Connectors {
		target, _ := creation.Target() // Read has checked it
		if _, err := worker.Herder.Create(ctx, creation.Name, creation.Config.Set(), target); err != nil {
			return err
		}
	}
	return nil
}
