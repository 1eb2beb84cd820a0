package released

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	supported "github.com/klamm/klamm/internal/protocol/releases"
)

// TestTheOldFeatureLevelsAreRaisedAndStartNothing expects a node to raise only the levels of the oldest supported release. Its
// balancer stays paused, and a cluster that took no restore points takes none.
func TestTheOldFeatureLevelsAreRaisedAndStartNothing(t *testing.T) {
	t.Parallel()
	recording{name: "features", since: "0.5", until: "0.7", write: (*program).writeFeatures}.each(t, func(p *program) {
		p.start()

		recorded := p.read(contentsFile)
		want := slices.DeleteFunc(strings.Fields(recorded), func(level string) bool { return strings.HasPrefix(level, "klamm.") })
		for _, l := range supported.OldestLevels {
			want = append(want, fmt.Sprintf("%s=%d", l.Feature, l.Level))
		}
		p.expect("levels", slices.Sorted(slices.Values(p.featureLevels())), slices.Sorted(slices.Values(want)))

		isOff := strings.Contains(p.output("cluster", "config"), "klamm.backup.scope")
		if hadPoints := strings.Contains(recorded, supported.BackupFeature); isOff == hadPoints {
			p.t.Errorf("restore points are off: %t, after the levels %q", isOff, recorded)
		}
		if info := p.output("cluster", "info"); !regexp.MustCompile(`Not raised +klamm.version\b`).MatchString(info) {
			p.t.Errorf("the level that is left is not named in:\n%s", info)
		}

		paused := p.output("cluster", "balancer", "-o", "template={{.state}} {{.paused}}")
		p.expect("the balancer's state, and whether it is paused", strings.Fields(paused), []string{"off", "true"})

		p.do("cluster balancer resume")
		state := p.output("cluster", "balancer", "-o", "template={{.state}}")
		if strings.TrimSpace(state) == "off" {
			p.t.Error("the balancer is still off after it was resumed")
		}
	})
}

// writeFeatures leaves a log in which levels were lowered and raised again, except for the teams' level. It has a
// paused balancer, and a topic that a client has placed.
func (p *program) writeFeatures(ending os.Signal) {
	stop := p.start()
	defer stop(ending)

	p.kafkaTool("kafka-features downgrade --feature klamm.balancer.version=0")
	p.do("cluster balancer pause", "cluster upgrade")
	p.kafkaTool("kafka-features downgrade --feature klamm.teams.version=0")
	p.kafkaTool("kafka-topics --create --topic placed --replica-assignment 1,1")
	p.write(contentsFile, strings.Join(p.featureLevels(), "\n"))
}

var finalizedLevel = regexp.MustCompile(`Feature: (\S+).*FinalizedVersionLevel: (\S+)`)

// featureLevels returns NAME=LEVEL for each feature that is on.
func (p *program) featureLevels() (levels []string) {
	for _, m := range finalizedLevel.FindAllStringSubmatch(p.kafkaTool("kafka-features describe"), -1) {
		if m[2] != "0" {
			levels = append(levels, m[1]+"="+m[2])
		}
	}

	if len(levels) == 0 {
		p.t.Fatal("kafka-features lists no level")
	}

	return levels
}

// kafkaTool returns the output of one of Kafka's tools, which has to succeed.
func (p *program) kafkaTool(line string) string {
	p.t.Helper()
	tool, args, _ := strings.Cut(line, " ")
	out, err := p.run("", strings.Fields(tool+" --bootstrap-server "+p.broker+" "+args)...)
	must(p.t, err)

	return out
}
