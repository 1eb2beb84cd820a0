package oracle

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// oddKey is the key of the records that a hazard has changed.
const oddKey = "odd"

// hazard is what an operator does between the phases of the input, or something unusual in a program or its input.
type hazard struct {
	name string
	// shapes make its programs; nil means any. fits rejects some of them, and may be nil.
	shapes []func(*generator)
	fits   func(*program) bool
	twists twists
	// instances is how many it needs at least.
	instances int
	// atLeastOnce runs the program without transactions.
	atLeastOnce bool

	// act, which may be nil, is called when the program has read the first phase.
	act func(*run) error
	// offline says that no instance may run during act, and online that they have to. Otherwise the seed decides.
	offline, online bool
	// anytime lets the seed choose to act while the program still works on the first phase.
	anytime bool
	// cause is nil if the program has to survive the hazard.
	cause *cause
	// repair, which may be nil, removes the cause after the program has named it. Then the result has to be right.
	repair func(*run)
}

// hazards returns all of them. Their number and order decide which scenario a seed has.
func hazards() []hazard {
	type shapes = []func(*generator)
	stateless := shapes{statelessTopology, statelessTopology, statelessQuery}
	tumbling := shapes{tumblingTopology, tumblingQuery}
	stateful := func(p *program) bool { return p.stateful }
	quiet := func(p *program) bool { return !p.idles } // nothing is written while the operator acts
	const gone = `(missing|not exist|deleted|created again|recreated|replaced|UNKNOWN_TOPIC|no longer)`
	lost := func(topic string) *cause { return stopAt(topic + `.*` + gone + `|` + gone + `.*` + topic) }

	lostState := stopAt(`so the state may|` + lost(`changelog`).pattern.String())

	return []hazard{
		{
			name:  "addPartitions",
			act:   addPartitions,
			fits:  stateful,
			cause: stopAt(`\d+ partitions, but|number of partitions|same key is in partition`),
		},
		{name: "addPartitionsStateless", act: addPartitions, anytime: true, shapes: stateless},
		{name: "addPartitionsFromEnd", act: addPartitions, shapes: stateless, twists: twists{fromEnd: true}},
		{name: "addGlobalPartitions", act: addGlobalPartitions, shapes: shapes{globalTopology}},
		{name: "deleteInput", act: deleteInput, cause: lost(`(events|orders)`)},
		{name: "recreateInput", act: recreateInput, cause: lost(`(events|orders)`)},
		{name: "trimInput", act: trimInput, offline: true, cause: stopAt(`deleted before they were read|no longer has`)},
		{name: "deleteOutput", act: deleteOutput, fits: quiet, cause: lost(output)},
		{name: "recreateOutput", act: recreateOutput, fits: quiet, cause: lost(output)},
		{name: "deleteChangelog", act: deleteInternal("-changelog"), anytime: true, fits: stateful, cause: lostState},
		{name: "recreateChangelog", act: recreateChangelog, anytime: true, fits: stateful, cause: lostState},
		{
			name:    "deleteRepartition",
			act:     deleteInternal("-repartition"),
			anytime: true,
			fits:    func(p *program) bool { return p.repartitioned },
			cause:   lost(`-repartition`),
		},
		{
			name:    "expireOffsets",
			act:     expireOffsets,
			offline: true,
			fits:    func(p *program) bool { return p.stateful && len(p.statements) <= len(p.inputs)+1 },
			cause:   stopAt(`offset.*expired`),
		},
		{
			name:      "copyState",
			act:       copyState,
			offline:   true,
			instances: 2,
			cause:     stopOrWarn(`StateDir|state directory|process.id`),
		},
		{name: "fillState", act: fillState, online: true, fits: stateful, cause: stopOrWarn(`no space`), repair: freeState},
		{name: "replaceQuery", act: replaceQuery, online: true, shapes: shapes{replacedQuery}},
		{name: "slowFunction", shapes: shapes{anyTopology}, twists: twists{slow: true}, fits: readsEvents},
		{
			name:   "stuckFunction",
			shapes: shapes{statelessTopology},
			twists: twists{stuck: true},
			cause: &cause{
				pattern:    regexp.MustCompile(`streams_slow_function|TransactionTimeout`),
				mayStop:    true,
				mayRestart: true,
			},
		},
		{name: "largeRecord", shapes: shapes{copyingTopology, copyingQuery}, twists: twists{large: true}},
		{
			name:   "lateRecord",
			shapes: tumbling,
			twists: twists{late: true},
			cause:  warnAbout(fmt.Sprint("@", lateTime), `\blate\b`),
		},
		{name: "recordAhead", shapes: tumbling, twists: twists{ahead: true}, cause: warnAbout("", `\blate\b|\bahead\b`)},
		{name: "futureColumn", shapes: shapes{futureQuery}, cause: warnAbout(oddKey, `\bahead\b|future`)},
		{
			name:   "bounded",
			shapes: shapes{anyTopology},
			twists: twists{bounded: true},
			fits:   func(p *program) bool { return p.timed },
		},
		{name: "foreignKeys", shapes: shapes{foreignKeyTopology}},
		{name: "unexportedFields", shapes: shapes{unexportedTopology}, cause: stopAt(`exported`)},
		{
			name:   "otherPartitioner",
			shapes: shapes{tableJoinQuery},
			twists: twists{crc32: true},
			cause:  stopAt(`partitioner|same key is in partition`),
		},
		{name: "inferredTypes", shapes: shapes{inferredQuery}, cause: warnAbout(oddKey, `sample.*offset|offset.*sample`)},
		{name: "decimalSum", shapes: shapes{decimalQuery}, cause: warnAbout(oddKey, `DECIMAL|overflow`)},
	}
}

// newProgram returns a program that fits the hazard, and has a result.
func (h hazard) newProgram(d dice) *program {
	shapes := h.shapes
	if shapes == nil {
		shapes = []func(*generator){anyTopology, anyTopology, anyQueries}
	}

	for shape := oneOf(d, shapes...); ; {
		g := newGenerator(d, h.twists)
		shape(g)

		hasPhases := h.act == nil || !g.oneBacklog
		if len(g.want) > 0 && hasPhases && (h.fits == nil || h.fits(g.program)) {
			return g.program
		}
	}
}

func readsEvents(p *program) bool { return p.input(events) != nil }

func addPartitions(r *run) error { return r.topics.grow(r.inputs[0].topic) }

func addGlobalPartitions(r *run) error { return r.topics.grow(lookups) }

func deleteInput(r *run) error { return r.topics.delete(r.inputs[0].topic) }

func recreateInput(r *run) error { return r.recreate(r.inputs[0].topic) }

// trimInput writes the second phase, and deletes its first half before anybody has read it.
func trimInput(r *run) error {
	topic := r.inputs[0].topic
	before, err := r.topics.ends(topic)
	if err != nil {
		return err
	}
	if err := r.writeBacklog(1); err != nil {
		return err
	}
	after, err := r.topics.ends(topic)
	if err != nil {
		return err
	}

	var middle kadm.Offsets
	for partition, end := range after {
		middle.AddOffset(topic, partition, (before[partition]+end)/2, -1)
	}
	return retry(func(ctx context.Context) error {
		deleted, err := r.topics.admin.DeleteRecords(ctx, middle)
		return errors.Join(err, deleted.Error())
	})
}

func deleteOutput(r *run) error {
	r.reader.stop()
	return r.topics.delete(output)
}

// recreateOutput keeps what was read from the old topic, as a consumer would.
func recreateOutput(r *run) error {
	r.reader.stop()
	defer r.reader.start()
	return r.recreate(output)
}

func deleteInternal(suffix string) func(*run) error {
	return func(r *run) error {
		topic, err := r.internalTopic(suffix)
		if err != nil {
			return err
		}
		return r.topics.delete(topic)
	}
}

func recreateChangelog(r *run) error {
	topic, err := r.internalTopic("-changelog")
	if err != nil {
		return err
	}
	return r.recreate(topic, "cleanup.policy=compact")
}

// expireOffsets deletes the groups, as the brokers do when they have been empty for a week.
func expireOffsets(r *run) error {
	return retry(func(ctx context.Context) error {
		groups, err := r.topics.admin.ListGroups(ctx)
		if err != nil || len(groups) == 0 {
			return err
		}

		deleted, err := r.topics.admin.DeleteGroups(ctx, groups.Groups()...)
		return errors.Join(err, deleted.Error())
	})
}

// copyState gives the second instance a copy of the first one's directory, as a cloned machine has.
func copyState(r *run) error { return r.fleet[1].replaceState(r.fleet[0].dir) }

// fillState fills the disk of one instance, for long enough that it tries to write its state.
func fillState(r *run) error {
	trouble{r.fleet[0].home, full}.begin()
	r.soak = 35 * time.Second
	return nil
}

func freeState(r *run) {
	trouble{r.fleet[0].home, full}.end()
	r.startAll()
}

// replaceQuery expects the result of the new query if the server accepts it, and of the old one if it refuses.
func replaceQuery(r *run) error {
	err := r.execute(r.replacement)
	if refusal, ok := errors.AsType[refusedError](err); ok {
		r.journal.say("the replacement is refused: %v", refusal)
		return nil
	}

	r.want = r.replaced
	return err
}

// recreate replaces a topic with an empty one of the same size.
func (r *run) recreate(topic string, configs ...string) error {
	ends, err := r.topics.ends(topic)
	if err != nil {
		return err
	}
	if err := r.topics.delete(topic); err != nil {
		return err
	}

	time.Sleep(oneOf(r.dice, 0, 8*time.Second))
	return r.topics.create(topic, int32(len(ends)), configs...)
}

// internalTopic chooses one of the program's own topics.
func (r *run) internalTopic(suffix string) (string, error) {
	names, err := r.topics.names()
	if err != nil {
		return "", err
	}

	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, suffix) })
	if len(names) == 0 {
		return "", fmt.Errorf("no topic ends with %s", suffix)
	}

	topic := oneOf(r.dice, names...)
	r.journal.say("the operator chooses %s", topic)
	return topic, nil
}
