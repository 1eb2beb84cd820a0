package app

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/foundation/config"
)

// defaultRegistry is the URL at which klamm dev runs its schema registry by default.
const defaultRegistry = "http://localhost:8081"

// fromDefault is the source of a registry that nobody has named.
const fromDefault = "the default"

// RegistryFlag adds --registry to a command that can use a schema registry.
func (a *App) RegistryFlag(c *cobra.Command) {
	c.Flags().StringVar(&a.registry, "registry", "", "URL of the schema registry (env KLAMM_REGISTRY; default: from the profile or klamm dev)")
}

// Registry returns the schema registry to use. It does not connect yet, and needs no broker.
func (a *App) Registry(c *cobra.Command) (*subjects.Registry, error) {
	if err := a.checkRegistryArguments(); err != nil {
		return nil, err
	}
	t, err := a.target()
	if err != nil && cmp.Or(a.registry, a.Env("KLAMM_REGISTRY")) != "" { // it does not matter which of several local nodes is meant
		a.SetDefaultBroker(DefaultBroker, "the default")
		t, err = a.target()
	}
	if err != nil {
		return nil, err
	}
	choice, err := a.chooseRegistry(t)
	if err != nil {
		return nil, err
	}
	conn := *t.conn
	conn.Timeout = a.Timeout()
	options, err := conn.Registry(choice.properties, choice.sameCluster)
	if err != nil {
		return nil, &failure.Error{Code: failure.CodeUsage, What: "invalid property of the schema registry", Why: err.Error()}
	}
	name := fmt.Sprintf("%s (%s)", client.WithoutPasswords(choice.properties[registryclient.KeyURL]), choice.from)
	if t.protect && Destroys(c) {
		a.Say("%s", a.Paint(a.Err, cmp.Or(t.colour, "red"), "profile "+t.profile+" (protected)"))
	}
	if a.verbose || Destroys(c) {
		a.Say("registry: %s", name)
	}
	return subjects.New(options, name)
}

// KnowsRegistry reports whether a flag, a variable, a profile or the local node names a schema registry.
func (a *App) KnowsRegistry() bool {
	t, err := a.target()
	if err != nil {
		return false
	}

	choice, err := a.chooseRegistry(t)
	return err == nil && choice.from != fromDefault
}

// registryChoice is the registry to connect to.
type registryChoice struct {
	properties  map[string]string // by the names of client.RegistryProperty
	from        string
	sameCluster bool // the cluster's profile or announcement names the registry
}

func (a *App) chooseRegistry(t *target) (choice registryChoice, err error) {
	var profile Profile
	if t.profile != "" {
		if _, profile, _, err = a.chosen(); err != nil {
			return choice, err
		}
	}
	said, err := a.said()
	if err != nil {
		return choice, err
	}
	inProfile, announced, local := cmp.Or(profile.Registry, profile.Properties[registryclient.KeyURL]), "", ""
	for _, n := range a.localNodes() {
		if slices.ContainsFunc(t.addrs, func(addr string) bool { return sameLocal(n.Addr, addr) }) {
			announced = n.Registry
		}
	}
	if !slices.ContainsFunc(t.addrs, isRemote) {
		local = defaultRegistry
	}
	candidates := []struct{ urls, from string }{
		{a.registry, "from --registry"},
		{a.Env("KLAMM_REGISTRY"), "from KLAMM_REGISTRY"},
		{profile.Registry, "from profile " + t.profile},
		{said[registryclient.KeyURL], "from -X"},
		{inProfile, "from profile " + t.profile},
		{announced, "beside the local node"},
		{local, fromDefault},
	}
	for _, candidate := range candidates {
		if candidate.urls == "" {
			continue
		}
		// A profile's login for one registry is not for another.
		source := t.properties
		isProfiles := registryclient.AllAmong(config.SplitList(candidate.urls), config.SplitList(inProfile))
		if inProfile != "" && !isProfiles {
			source = said
		}
		choice = registryChoice{map[string]string{}, candidate.from, isProfiles || candidate.urls == announced}
		for _, properties := range []map[string]string{source, said} {
			for name, value := range properties {
				if short, ok := client.RegistryProperty(name); ok {
					choice.properties[short] = strings.TrimSpace(value)
				}
			}
		}
		choice.properties[registryclient.KeyURL] = candidate.urls
		return choice, nil
	}
	return choice, &failure.Error{
		Code: failure.CodeUsage,
		What: noRegistry + t.String(),
		Why:  "the default, " + defaultRegistry + ", applies only to brokers on this machine",
		Try:  "--registry URL, export KLAMM_REGISTRY=URL, or a profile with a registry",
	}
}

const noRegistry = "no schema registry is named for "

// NoRegistry reports whether an error of Registry only says that none is named.
func NoRegistry(err error) bool { return strings.HasPrefix(failure.From(err).What, noRegistry) }

func isRemote(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return !client.Loopback(host)
}

// checkRegistryArguments refuses secrets on the command line, where other users can see them.
func (a *App) checkRegistryArguments() error {
	said, err := a.said()
	if err != nil {
		return err
	}
	refuse := func(what, try string) error {
		why := "others could see it in the list of processes"
		return &failure.Error{Code: failure.CodeUsage, What: what + " cannot be an argument", Why: why, Try: try}
	}
	const tryLogin = "-X " + registryclient.KeyLogin + "=NAME:env:VARIABLE; file:PATH and cmd:COMMAND work too"
	if urls := a.registry + "," + said[registryclient.KeyURL]; strings.Contains(urls, "@") {
		return refuse("a URL with a login", tryLogin)
	}
	for name, value := range said {
		short, ok := client.RegistryProperty(name)
		_, password, _ := strings.Cut(value, ":")
		switch {
		case !ok || value == "" || IsReference(value):
		case short == registryclient.KeyLogin && !IsReference(password):
			return refuse("the password in "+name, tryLogin)
		case short == registryclient.KeyToken || strings.HasSuffix(short, ".password"):
			return refuse("the value of "+name, "-X "+name+"=env:VARIABLE; file:PATH and cmd:COMMAND work too")
		}
	}
	return nil
}

// CompleteSubjects completes the subjects of the schema registry. Errors give no words.
func (a *App) CompleteSubjects() Completion {
	return func(c *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := a.completionContext()
		defer cancel()
		var names []string
		if registry, err := a.Registry(c); err == nil {
			names, _ = registry.Names(ctx, false)
		}
		return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, begun) }), cobra.ShellCompDirectiveNoFileComp
	}
}

// completionContext limits the time of a completion.
func (a *App) completionContext() (context.Context, context.CancelFunc) {
	if a.TimeoutSet() {
		return context.WithTimeout(context.Background(), a.Timeout())
	}
	return context.WithTimeout(context.Background(), completeWithin)
}
