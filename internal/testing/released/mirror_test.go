package released

import (
	"os"
	"path/filepath"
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
func (p *program) startSource() (source *program, stop func(os.Signal)) {
	source = &program{t: p.t, path: p.path, dir: filepath.Join(p.dir, "source")}
	must(p.t, os.MkdirAll(source.dir, 0o755))

	stop = source.start()
	p.env = []string{"SOURCE=" + source.broker}

	return source, stop
}
