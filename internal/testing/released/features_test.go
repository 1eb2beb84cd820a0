package released

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestTheFeatureLevelsOfEachReleaseStay expects a node to raise no level by itself, and its balancer to stay paused.
func TestTheFeatureLevelsOfEachReleaseStay(t *testing.T) {
	t.Parallel()
	recording{name: "features", since: "0.5", write: (*program).writeFeatures}.each(t, func(p *program) {
		p.start()
		p.expect("levels", p.featureLevels(), strings.Fields(p.read(contentsFile)))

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
