package mirror

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/foundation/properties"
)

const keyBrokers = "bootstrap.servers"

// ownKeys are completed after --set and --unset.
var ownKeys = []string{
	keyBrokers, mirrors.KeyTopicsInclude, mirrors.KeyTopicsExclude, mirrors.KeyGroupsInclude, mirrors.KeyGroupsExclude,
	mirrors.KeyRate, mirrors.KeyStandby,
}

// source has the flags that a mirror's properties come from. A later one overrides an earlier one.
type source struct {
	profile, file string
	set, topics   []string
	standby       bool
}

func addSourceFlags(a *app.App, c *cobra.Command) *source {
	s := &source{}
	flags := c.Flags()
	flags.StringVar(&s.profile, "from-profile", "", "take the source's connection from this profile")
	flags.StringVar(&s.file, "config", "", "file with the source's client properties and the mirror's keys")
	flags.StringArrayVarP(&s.set, "set", "s", nil, "property that overrides the file and the profile, as key=value (repeatable)")
	flags.StringArrayVar(&s.topics, "topics", nil, "regular expressions for the topics to copy, with commas (topics.include)")
	flags.BoolVar(&s.standby, "standby", false,
		"fail over to a cut of all topics and groups; the default if the source is Klamm (klamm.standby)")

	keys := client.Map(ownKeys, func(key string) string { return key + "=" })
	const unfinished = cobra.ShellCompDirectiveNoSpace | cobra.ShellCompDirectiveNoFileComp
	_ = c.RegisterFlagCompletionFunc("set", cobra.FixedCompletions(keys, unfinished))
	_ = c.RegisterFlagCompletionFunc("from-profile", func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		all, err := a.Profiles()
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return all.Names(), cobra.ShellCompDirectiveNoFileComp
	})
	return s
}

// read returns the properties as the service needs them, which runs elsewhere and must not find secrets in them.
func (s *source) read(a *app.App, c *cobra.Command) (map[string]string, error) {
	fromProfile, err := s.readProfile(a)
	if err != nil {
		return nil, err
	}
	fromFile, err := s.readFile()
	if err != nil {
		return nil, err
	}
	fromFlags, err := s.readFlags(c)
	if err != nil {
		return nil, err
	}

	values := map[string]string{}
	for _, layer := range []map[string]string{fromProfile, fromFile, fromFlags} {
		if brokers, ok := layer["metadata.broker.list"]; ok {
			layer[keyBrokers] = cmp.Or(layer[keyBrokers], brokers)
			delete(layer, "metadata.broker.list")
		}
		maps.Copy(values, layer)
	}
	dropProviders(a, values)
	if c.Flags().Changed("standby") {
		values[mirrors.KeyStandby] = strconv.FormatBool(s.standby)
	}

	for _, key := range slices.Sorted(maps.Keys(values)) {
		values[key] = absolutePaths(key, providerReference(key, values[key]))
		if mirrors.HoldsSecret(key, values[key]) {
			_, overridden := fromFlags[key]
			return nil, s.refuseSecret(key, !overridden && fromFile[key] != "" && !app.IsReference(fromFile[key]))
		}
	}
	return values, nil
}

func (s *source) readProfile(a *app.App) (map[string]string, error) {
	if s.profile == "" {
		return nil, nil
	}

	all, err := a.Profiles()
	if err != nil {
		return nil, err
	}
	profile, ok := all.All[s.profile]
	if !ok {
		return nil, failure.Missing("profile", s.profile, "klamm profile list", all.Names())
	}

	values := map[string]string{}
	maps.Copy(values, profile.Properties)
	values[keyBrokers] = strings.Join(client.SplitBrokers(strings.Join(profile.Brokers, ",")), ",")
	if profile.Registry != "" {
		values[registryclient.KeyURL] = profile.Registry
	}
	return values, nil
}

func (s *source) readFile() (map[string]string, error) {
	if s.file == "" {
		return nil, nil
	}

	values, err := client.ReadProperties(s.file)
	if err != nil {
		return nil, failure.Input(err, "could not read the mirror's configuration")
	}
	return values, nil
}

func (s *source) readFlags(c *cobra.Command) (map[string]string, error) {
	values := map[string]string{}
	for _, pair := range s.set {
		key, value, ok := strings.Cut(pair, "=")
		if key = strings.TrimSpace(key); !ok || key == "" {
			return nil, app.Usage(c, "--set %s: expected key=value", key)
		}
		values[key] = value
	}

	if len(s.topics) == 0 {
		return values, nil
	}
	if _, ok := values[mirrors.KeyTopicsInclude]; ok {
		return nil, app.Usage(c, "--topics and --set both set %s", mirrors.KeyTopicsInclude)
	}
	values[mirrors.KeyTopicsInclude] = strings.Join(s.topics, ",")
	return values, nil
}

// refuseSecret explains how to refer to the secret in a key. inFile says that the file of --config has it as it is needed.
func (s *source) refuseSecret(key string, inFile bool) error {
	flag := func(path string) string {
		return "--set " + humanize.Quote(fmt.Sprintf("%s=${file:%s:%[1]s}", key, path))
	}

	try := fmt.Sprintf("write the line %s=... into a file that the mirror service may read, and add %s", key, flag("PATH"))
	if inFile {
		try = fmt.Sprintf("add %s, if the mirror service may read that file; otherwise give it a copy, and name that",
			flag(absolute(s.file)))
	}
	return &failure.Error{
		Code: failure.CodeConfig,
		What: key + " holds a secret",
		Why:  "a mirror's configuration is stored in a topic, so it must refer to secrets through config providers",
		Try:  try,
	}
}

// dropProviders removes the keys with which a client's file declares its config providers.
func dropProviders(a *app.App, values map[string]string) {
	before := len(values)
	maps.DeleteFunc(values, func(key, _ string) bool { return strings.HasPrefix(key, properties.KeyProviders) })
	if len(values) < before {
		a.Say("%s is ignored, because a mirror uses the providers of the mirror service", properties.KeyProviders)
	}
}

// providerReference turns a secret of the form file:PATH or env:NAME into a reference to the provider dir or env.
func providerReference(key, value string) string {
	if !mirrors.HoldsSecret(key, value) {
		return value
	}

	user, secret := "", strings.TrimSpace(value)
	name, password, hasUser := strings.Cut(secret, ":")
	if hasUser && strings.HasSuffix(key, registryclient.KeyLogin) && !app.IsReference(secret) {
		user, secret = name+":", password
	}

	switch kind, place, _ := strings.Cut(secret, ":"); {
	case place == "":
	case kind == "env":
		return user + "${env:" + place + "}"
	case kind == "file":
		path := absolute(place)
		return user + "${dir:" + filepath.Dir(path) + ":" + filepath.Base(path) + "}"
	}
	return value
}

// absolutePaths replaces the relative paths in a property, because the service has another working directory.
func absolutePaths(key, value string) string {
	for _, file := range client.Files(key, value) {
		whole := regexp.MustCompile(`(^|^file:|["'=])` + regexp.QuoteMeta(file.Path) + `($|["';\s])`)
		value = whole.ReplaceAllStringFunc(value, func(match string) string {
			before, after, _ := humanize.CutLast(match, file.Path)
			return before + absolute(file.Path) + after
		})
	}

	return regexp.MustCompile(`\$\{[^}:]+:[^}:]+:`).ReplaceAllStringFunc(value, func(match string) string {
		provider, path, _ := strings.Cut(strings.TrimSuffix(match, ":"), ":")
		return provider + ":" + absolute(path) + ":"
	})
}

// absolute returns the absolute path of a file that exists here. Any other path is meant for the service's machine, and stays.
func absolute(path string) string {
	abs, err := filepath.Abs(path)
	if _, statErr := os.Stat(path); err != nil || statErr != nil || filepath.IsAbs(path) {
		return path
	}
	return abs
}
