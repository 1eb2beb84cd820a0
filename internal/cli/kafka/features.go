package kafka

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// metadataFeature is the feature whose levels have names.
const metadataFeature = "metadata.version"

// featuresTool shows feature levels, and raises and lowers them.
func featuresTool() tool {
	return tool{
		name: "kafka-features", short: "Show, raise and lower feature levels, like kafka-features.sh",
		about: "This tool manages feature flags in Kafka.",
		example: `  klamm kafka-features --bootstrap-server localhost:9092 describe
  klamm kafka-features --bootstrap-server localhost:9092 upgrade --release-version 4.4
  klamm kafka-features --bootstrap-server localhost:9092 upgrade --feature group.version=1 --dry-run`,
		verbs: verbs{"describe", "upgrade", "downgrade", "disable", "version-mapping", "feature-dependencies"}, terse: true,
		options: func(f *pflag.FlagSet) {
			f.String("bootstrap-controller", "", "The `controllers` to connect to, host:port[,host:port].")
			clientConfig(f)
			f.Int32("node-id", -1, "describe: the `id` of the node to ask.")
			f.String("release-version", "", "upgrade, downgrade, version-mapping: all features as in this `version`, such as 4.4.")
			f.String("metadata", "", "upgrade, downgrade: the `version` of the metadata, such as 4.4-IV0. Deprecated.")
			f.StringArray("feature", nil, "upgrade, downgrade, feature-dependencies: `feature=level`; disable: feature (repeatable).")
			f.Bool("unsafe", false, "downgrade, disable: accept the loss of metadata.")
			f.Bool("dry-run", false, "upgrade, downgrade, disable: change nothing.")
		},
		run: runFeatures,
	}
}

// metadataNames returns the names of the metadata versions, the first of which has level 7.
func metadataNames() []string {
	return []string{
		"3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2", "3.7-IV0", "3.7-IV1", "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0",
		"4.0-IV0", "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0", "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0", "4.4-IV0", "4.4-IV1", "4.4-IV2",
	}
}

// firstLevel is the level of the first of metadataNames.
const firstLevel = 7

// metadataName returns the name of a level of metadata.version, or "" if it is unknown.
func metadataName(level int16) string {
	names := metadataNames()
	if level < firstLevel || int(level)-firstLevel >= len(names) {
		return ""
	}
	return names[level-firstLevel]
}

// metadataLevel returns the level of a metadata version such as 4.4-IV0, or of a release such as 4.4.
func metadataLevel(name string) (int16, error) {
	names := metadataNames()
	for i, n := range slices.Backward(names) {
		if n == name || strings.HasPrefix(n, name+"-") {
			return int16(i + firstLevel), nil
		}
	}
	return 0, plainf("Unknown metadata.version '%s'. Supported metadata.version are: %s", name, strings.Join(names, ", "))
}

// feature is a feature and the metadata versions that bring its levels.
type feature struct {
	name   string
	levels []int16 // the metadata version from which on a new cluster has level 1, 2 and so on
	needs  int16   // the metadata version without which level 1 is refused
}

// features returns all features except metadata.version, in the order in which Kafka's tool lists them.
func features() []feature {
	return []feature{
		{"kraft.version", []int16{21}, 0}, {"transaction.version", []int16{24, 24}, 0}, {"group.version", []int16{22}, 0},
		{"eligible.leader.replicas.version", []int16{26}, 23}, {"share.version", []int16{28, 31}, 0}, {"streams.version", []int16{29}, 0},
	}
}

// at returns the level that a new cluster with a metadata version has.
func (f feature) at(metadata int16) (level int16) {
	for _, from := range f.levels {
		if from <= metadata {
			level++
		}
	}
	return level
}

// runFeatures is kafka-features.
func runFeatures(r *run) error {
	verb, err := r.verb()
	if err != nil {
		return err
	}
	switch verb {
	case "version-mapping":
		return r.mapVersion()
	case "feature-dependencies":
		return r.dependencies()
	}
	if !r.hasAny("bootstrap-server", "bootstrap-controller") {
		return r.badLine("You must specify either --bootstrap-controller or --bootstrap-server.")
	}
	if verb == "describe" {
		return r.describeFeatures()
	}
	updates, err := r.updates(verb)
	if err != nil {
		return err
	}
	return r.updateFeatures(verb, updates)
}

// mapVersion prints the levels that a new cluster of a release has.
func (r *run) mapVersion() error {
	names := metadataNames()
	name := names[len(names)-1]
	if r.has("release-version") {
		name = r.text("release-version")
	}
	level, err := metadataLevel(name)
	if err != nil {
		return err
	}
	r.printf("metadata.version=%d (%s)\n", level, name)
	for _, f := range features() {
		r.printf("%s=%d\n", f.name, f.at(level))
	}
	return nil
}

// update is a new level of a feature.
type update struct {
	name  string
	level int16
}

// parseLevels parses feature=level.
func parseLevels(args []string) (all []update, err error) {
	for _, arg := range args {
		name, text, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, plainf("Can't parse feature=level string %s: equals sign not found.", arg)
		}
		name, text = strings.TrimSpace(name), strings.TrimSpace(text)
		level, err := strconv.ParseInt(text, 10, 16)
		if err != nil {
			return nil, plainf("Can't parse feature=level string %s: unable to parse %s as a short.", arg, text)
		}
		all = append(all, update{name, int16(level)})
	}
	return all, nil
}

// dependencies prints which other levels some levels need.
func (r *run) dependencies() error {
	if !r.has("feature") {
		return r.badLine("argument --feature is required")
	}
	asked, err := parseLevels(r.all("feature"))
	if err != nil {
		return err
	}
	for _, u := range asked {
		if u.name == metadataFeature {
			if metadataName(u.level) == "" {
				return plainf("Unknown metadata.version %d", u.level)
			}
			r.printf("%s=%s has no dependencies.\n", u.name, shown(u.name, u.level))
			continue
		}
		all := features()
		i := slices.IndexFunc(all, func(f feature) bool { return f.name == u.name })
		switch {
		case i < 0:
			return plainf("Unknown feature: %s", u.name)
		case u.level < 0 || int(u.level) > len(all[i].levels):
			return plainf("No feature:%s with feature level %d", u.name, u.level)
		case u.level > 0 && all[i].needs > 0:
			r.printf("%s=%d requires:\n    metadata.version=%s\n", u.name, u.level, shown(metadataFeature, all[i].needs))
		default:
			r.printf("%s=%d has no dependencies.\n", u.name, u.level)
		}
	}
	return nil
}

// shown returns a level, with its name if it has one.
func shown(feature string, level int16) string {
	if name := metadataName(level); feature == metadataFeature && name != "" {
		return fmt.Sprintf("%d (%s)", level, name)
	}
	return fmt.Sprint(level)
}

// describeFeatures prints the supported and the finalized levels.
func (r *run) describeFeatures() error {
	if err := r.seeds(); err != nil {
		return err
	}
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version, req.ClientSoftwareName, req.ClientSoftwareVersion = 4, "klamm", app.Version
	brokers := r.cl.SeedBrokers()
	if r.has("node-id") {
		if _, err := r.cl.Admin.ListBrokers(r.ctx); err != nil {
			return plainf("%s", caused(err))
		}
		brokers = append(brokers[:0], r.cl.Broker(int(r.number("node-id"))))
	}
	resp, err := client.Checked(askAny[*kmsg.ApiVersionsResponse](r.ctx, brokers, req))
	if err != nil {
		return plainf("%s", caused(err))
	}
	text := func(name string, level int16) string {
		if name != metadataFeature {
			return fmt.Sprint(level)
		}
		if known := metadataName(level); known != "" {
			return known
		}
		return fmt.Sprintf("UNKNOWN %d", level)
	}
	epoch := "-"
	if resp.FinalizedFeaturesEpoch >= 0 {
		epoch = fmt.Sprint(resp.FinalizedFeaturesEpoch)
	}
	slices.SortStableFunc(resp.SupportedFeatures, func(x, y kmsg.ApiVersionsResponseSupportedFeature) int { return strings.Compare(x.Name, y.Name) })
	for _, f := range resp.SupportedFeatures {
		final := int16(0)
		for _, now := range resp.FinalizedFeatures {
			if now.Name == f.Name {
				final = now.MaxVersionLevel
			}
		}
		r.printf("Feature: %-41s SupportedMinVersion: %-16s SupportedMaxVersion: %-16s FinalizedVersionLevel: %-16s Epoch: %s\n", f.Name, text(f.Name, f.MinVersion), text(f.Name, f.MaxVersion), text(f.Name, final), epoch)
	}
	return nil
}

// updates returns the levels that the command line asks for.
func (r *run) updates(verb string) (all []update, err error) {
	if verb == "disable" {
		for _, name := range r.all("feature") {
			all = append(all, update{name, 0})
		}
	} else {
		if r.has("release-version") {
			if r.hasAny("metadata", "feature") {
				return nil, plainf("Can not specify `release-version` with other feature flags.")
			}
			level, err := metadataLevel(r.text("release-version"))
			if err != nil {
				return nil, err
			}
			all = append(all, update{metadataFeature, level})
			for _, f := range features() {
				all = append(all, update{f.name, f.at(level)})
			}
		}
		if r.has("metadata") {
			r.println(" `metadata` flag is deprecated and may be removed in a future release.")
			level, err := metadataLevel(r.text("metadata"))
			if err != nil {
				return nil, err
			}
			all = append(all, update{metadataFeature, level})
		}
		more, err := parseLevels(r.all("feature"))
		if err != nil {
			return nil, err
		}
		all = append(all, more...)
	}
	if len(all) == 0 {
		return nil, plainf("You must specify at least one feature to %s", verb)
	}
	slices.SortStableFunc(all, func(x, y update) int { return strings.Compare(x.name, y.name) })
	for i := range all[1:] {
		if all[i].name == all[i+1].name {
			return nil, plainf("Feature %s was specified more than once.", all[i].name)
		}
	}
	return all, nil
}

// updateFeatures changes levels and prints a line for each.
func (r *run) updateFeatures(verb string, updates []update) error {
	if err := r.seeds(); err != nil {
		return err
	}
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.ValidateOnly, req.TimeoutMillis = r.has("dry-run"), int32(r.app.Timeout().Milliseconds())
	for _, u := range updates {
		f := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		f.Feature, f.MaxVersionLevel = u.name, u.level
		switch {
		case verb == "upgrade":
			f.UpgradeType = 1
		case r.has("unsafe"):
			f.UpgradeType, f.AllowDowngrade = 3, true
		default:
			f.UpgradeType, f.AllowDowngrade = 2, true
		}
		req.FeatureUpdates = append(req.FeatureUpdates, f)
	}
	resp, err := ask[*kmsg.UpdateFeaturesResponse](r, req)
	if err != nil {
		return plainf("%s", caused(err))
	}
	could, was := "Could not", "was"
	if req.ValidateOnly {
		could, was = "Can not", "can be"
	}
	failed := 0
	for _, u := range updates {
		err := failure.OfCode(resp.ErrorCode, resp.ErrorMessage)
		for _, res := range resp.Results { // none since version 2
			if res.Feature == u.name && err == nil {
				err = failure.OfCode(res.ErrorCode, res.ErrorMessage)
			}
		}
		deed, done := fmt.Sprintf("%s %s to %d", verb, u.name, u.level), fmt.Sprintf("%sd to %d", verb, u.level)
		if verb == "disable" {
			deed, done = "disable "+u.name, "disabled"
		}
		if err != nil {
			failed++
			r.printf("%s %s. %s\n", could, deed, message(err))
			continue
		}
		r.printf("%s %s %s.\n", u.name, was, done)
	}
	if failed > 0 {
		return plainf("%d out of %d operation(s) failed.", failed, len(updates))
	}
	return nil
}
