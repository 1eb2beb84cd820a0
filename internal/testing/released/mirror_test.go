package released

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// mirrors are the properties that run the mirror service beside a node.
const mirrors = `klamm.services=mirror
klamm.mirror.config.providers=env
klamm.mirror.config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
klamm.mirror.config.providers.env.param.allowlist.pattern=SOURCE
`

// TestTheMirrorsOfEachReleaseContinue starts both clusters of a mirror that copies "orders" here, and "moved" back to its
// source. Each copy has to continue at its end.
func TestTheMirrorsOfEachReleaseContinue(t *testing.T) {
	t.Parallel()
	recording{name: "mirrors", since: "0.6", write: (*program).writeMirror}.each(t, func(p *program) {
		source, _ := p.startSource()
		source.produce(textRecord("orders", "new"))
		source.commit("billing", "orders", 5)

		p.start(mirrors)
		if err := p.client().ProduceSync(p.t.Context(), textRecord("orders", "stray")).FirstErr(); err == nil {
			p.t.Error("the copy accepts a producer's record")
		}

		p.produce(textRecord("moved", "new"))
		source.awaitValue("moved", "new")
		p.expect("the reversed topic", source.values("moved"), []string{"before", "after", "new"})

		p.do("mirror promote old orders")
		own := textRecord("orders", "own")
		p.produce(own)
		p.expect("the promoted topic", p.values("orders"), []string{"committed", "new", "own"})
		p.expectOffset("billing", "orders", own.Offset)
	})
}

func (p *program) writeMirror(ending os.Signal) {
	source, stopSource := p.startSource()
	defer stopSource(ending)

	source.do("topic create orders moved -p 1")
	source.abortAndCommit("orders")
	source.produce(textRecord("moved", "before"))
	source.commit("billing", "orders", 3)

	stop := p.start(mirrors)
	defer stop(ending)

	p.do("mirror create old --set bootstrap.servers=${env:SOURCE}")
	p.awaitValue("orders", "committed")
	p.awaitValue("moved", "before")

	p.do("mirror promote old moved", "mirror reverse old moved")
	p.produce(textRecord("moved", "after"))
	source.awaitValue("moved", "after")
}

// startSource starts another cluster in a subdirectory. Its port differs in each run, so the mirror reads it from a variable.
func (p *program) startSource(more ...string) (source *program, stop func(os.Signal)) {
	source = &program{t: p.t, path: p.path, dir: filepath.Join(p.dir, "source")}
	must(p.t, os.MkdirAll(source.dir, 0o755))

	stop = source.start(more...)
	p.env = []string{"SOURCE=" + source.broker}

	return source, stop
}

// TestTheStandbysOfEachReleaseFailOver opens a pair that has failed over and was reversed. Only the old primary starts. It has to
// fail over to the cut that it has stored, and still has the record that it gave up the first time.
func TestTheStandbysOfEachReleaseFailOver(t *testing.T) {
	t.Parallel()
	recording{name: "standbys", since: "0.7", write: (*program).writeStandby}.each(t, func(p *program) {
		source, _ := p.startSource(mirrors)
		source.do("mirror failover old -y")

		source.produce(textRecord("orders", "new"))
		source.awaitValue("orders", "new")
		p.expect("orders", source.values("orders"), []string{"committed", "after", "new"})
		source.expectOffset("billing", "orders", 5)

		var setAside []string
		for topic := range strings.FieldsSeq(source.output("topic", "list", "--internal", "-o", "name")) {
			if strings.HasPrefix(topic, "__klamm_set_aside.") {
				setAside = append(setAside, source.values(topic)...)
			}
		}
		p.expect("the records in side topics", setAside, []string{"lost"})
	})
}

func (p *program) writeStandby(ending os.Signal) {
	source, stopSource := p.startSource()
	source.do("topic create orders -p 1")
	source.abortAndCommit("orders")
	source.commit("billing", "orders", 3)

	stop := p.start(mirrors)
	p.do("mirror create old --standby --set bootstrap.servers=${env:SOURCE}")
	p.awaitCut(3)
	stop(syscall.SIGTERM)

	source.produce(textRecord("orders", "lost"))
	stopSource(syscall.SIGTERM)

	stop = p.start(mirrors)
	p.do("mirror failover old -y")
	stop(syscall.SIGTERM)

	source, stopSource = p.startSource()
	defer stopSource(ending)
	stop = p.start(mirrors)
	defer stop(ending)

	p.do("mirror reverse old")
	p.produce(textRecord("orders", "after"))
	p.commit("billing", "orders", 5)
	source.awaitCut(5)
}

// awaitCut waits until a standby has stored a cut in which a group has an offset.
func (p *program) awaitCut(offset int64) {
	p.t.Helper()
	p.awaitValue("_klamm_mirrors", fmt.Sprintf(`"o":%d`, offset))
}
