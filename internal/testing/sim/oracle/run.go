package oracle

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/sim"
)

const (
	// patience is how long a program may make no progress after all disturbances have ended.
	patience = time.Minute
	// settleTime is how long a program has to stay as it is before it counts as finished.
	settleTime = 3 * time.Second
	// maxTime ends the wait for a program that never settles.
	maxTime = 10 * time.Minute
	// lookupTime is how long a global table may take to follow its topic, and to find new partitions.
	lookupTime = 20 * time.Second
)

// run is one execution of a scenario. It must happen in a synctest bubble.
type run struct {
	*scenario
	dice    dice
	dir     string
	journal *journal

	cluster *sim.Cluster
	nemesis *sim.Nemesis
	user    sim.Process // the host of the operator and of the clients
	topics  *topics
	reader  *reader
	schemas *schemas // nil without Avro

	fleet     []*instance
	hosts     int // how many instances there have been
	processes sync.WaitGroup
	written   [phases]bool
	// soak is how long the program runs at least after the last disturbance.
	soak time.Duration
}

// newRun returns a run that keeps the state of its instances below dir.
func newRun(s *scenario, dir string) *run {
	time.Sleep(milliseconds(s.delay))

	r := &run{scenario: s, dice: dice{rand.New(rand.NewPCG(s.seed, 2))}, dir: dir, journal: &journal{began: time.Now()}}
	r.reader = &reader{r: r, stop: func() {}}

	r.cluster = sim.NewCluster(s.seed, s.brokers,
		"auto.create.topics.enable=false",
		fmt.Sprint("default.replication.factor=", s.brokers),
		fmt.Sprint("min.insync.replicas=", min(s.brokers, 2)),
		fmt.Sprint("message.max.bytes=", maxMessageBytes),
		"offsets.topic.num.partitions=1",
		"transaction.state.log.num.partitions=1",
		"group.initial.rebalance.delay.ms=0",
		"group.streams.initial.rebalance.delay.ms=0",
		"group.streams.min.heartbeat.interval.ms=1000",
		"group.streams.heartbeat.interval.ms=1000",
		fmt.Sprint("group.streams.min.session.timeout.ms=", sessionTimeout.Milliseconds()),
		fmt.Sprint("group.streams.session.timeout.ms=", sessionTimeout.Milliseconds()),
	)
	r.cluster.Net.Instant = s.instant
	r.nemesis = sim.NewNemesis(r.cluster, s.inputs[0].topic)
	r.user = r.cluster.Net.Spawn("user")
	r.topics = newTopics(r.connect)
	return r
}

// play returns how the scenario has ended, or an error if it breaks the invariant or cannot be carried out.
func (r *run) play() (outcome string, err error) {
	defer r.close()

	for _, step := range []func() error{r.prepare, r.firstPhase, r.act, r.secondPhase} {
		if err := step(); err != nil {
			return "", err
		}
	}

	outcome, excused, err := r.judge(r.hazard.cause)
	if !excused || r.hazard.repair == nil {
		return outcome, err
	}

	r.journal.say("%s; the operator repairs it", outcome)
	for _, in := range r.fleet {
		if err := in.stop(); err != nil {
			return "", err
		}
	}
	r.journal.forgetNotices()
	r.hazard.repair(r)
	outcome, _, err = r.judge(nil)
	return "repaired, and " + outcome, err
}

func (r *run) prepare() error {
	for _, m := range r.cluster.Machines {
		if err := m.Start(); err != nil {
			return err
		}
	}

	for _, in := range r.inputs {
		if err := r.topics.create(in.topic, in.partitions); err != nil {
			return err
		}
	}
	for range r.instances {
		if _, err := r.addInstance(); err != nil {
			return err
		}
	}

	if r.usesAvro {
		if err := r.startRegistry(); err != nil {
			return err
		}
	}
	if r.isSQL() {
		return r.topics.create(processingLog, 1)
	}
	return r.topics.create(output, 2)
}

// firstPhase starts the program on a backlog, unless it only reads what follows its start.
func (r *run) firstPhase() error {
	if r.fromEnd {
		if err := r.deploy(); err != nil {
			return err
		}
		time.Sleep(2 * settleTime)
		return errors.Join(r.writeBacklog(0), r.disturb(0))
	}

	if err := r.writeBacklog(0); err != nil {
		return err
	}
	if r.arrival == atOnce {
		if err := r.writeBacklog(1); err != nil {
			return err
		}
	}
	if err := r.deploy(); err != nil {
		return err
	}
	return r.disturb(0)
}

func (r *run) deploy() error {
	r.startAll()
	for _, statement := range r.statements {
		if err := r.execute(statement); err != nil {
			return err
		}
	}

	if r.push == "" {
		r.reader.start()
	}
	return nil
}

// act lets the operator do what the hazard says. It first waits for the program, which cannot know what it has never seen.
func (r *run) act() error {
	if r.hazard.act == nil {
		return nil
	}

	if err := r.awaitFirstPhase(); err != nil {
		return err
	}
	if r.offline {
		for _, in := range r.fleet {
			if err := in.stop(); err != nil {
				return err
			}
		}
	}
	if stop := firstStop(r.journal.noticed()); stop != nil {
		return fmt.Errorf("stopped without a cause: %s", stop.text)
	}
	if alarm := firstAlarm(r.journal.noticed()); alarm != nil {
		return fmt.Errorf("false alarm: %s", alarm.text)
	}

	r.journal.forgetNotices()
	r.journal.say("the operator acts: %s", r.hazard.name)
	return r.hazard.act(r)
}

func (r *run) awaitFirstPhase() error {
	for w := newWatch(); ; {
		if err := w.wait(r); err != nil {
			return err
		}

		switch {
		case r.early && w.progress > 0, w.caughtUp && w.quiet() >= settleTime:
			return nil
		case w.expired():
			return fmt.Errorf("stalled: the program has not read its first backlog; it says %s", summary(r.journal.noticed()))
		}
	}
}

// secondPhase writes the rest of the input.
func (r *run) secondPhase() error {
	if r.hazard.twists.bounded {
		return nil
	}

	if r.arrival != live && !r.written[1] {
		if err := r.buildUpBacklog(); err != nil {
			return err
		}
	}
	r.startAll()
	if r.written[1] {
		return r.disturb(1)
	}

	if in := r.input(lookups); in != nil {
		if err := r.topics.write(in, in.phases[1]); err != nil {
			return err
		}
		time.Sleep(lookupTime)
	}

	for _, in := range r.inputs {
		if r.asOfTables[in.topic] {
			if err := r.topics.write(in, in.phases[1]); err != nil {
				return err
			}
		}
	}

	written := make(chan error, 1)
	go func() { written <- r.writeSlowly(1) }()
	err := r.disturb(1)
	return errors.Join(err, <-written)
}

// buildUpBacklog writes the second phase while all instances are down or paused.
func (r *run) buildUpBacklog() error {
	for _, in := range r.fleet {
		if r.arrival == whilePaused {
			r.journal.say("pause %s", in.name)
			r.cluster.Net.Pause(in.name, true)
			defer r.cluster.Net.Pause(in.name, false)
		} else if err := r.takeDown(in); err != nil {
			return err
		}
	}
	return r.writeBacklog(1)
}

func (r *run) writeBacklog(phase int) error {
	r.journal.say("write phase %d", phase)
	r.written[phase] = true
	for _, in := range r.inputs {
		if err := r.topics.write(in, in.phases[phase]); err != nil {
			return err
		}
	}
	return nil
}

// writeSlowly spreads a phase over some seconds. It leaves out the tables that streams look rows up in. A program that goes by
// time gets one record after another, so that its partitions are in order with each other too.
func (r *run) writeSlowly(phase int) error {
	const length = 4 * time.Second

	parts := 10
	if r.timed {
		parts = len(r.inputs[0].phases[phase])
	}

	r.journal.say("write phase %d slowly", phase)
	for part := range parts {
		for _, in := range r.inputs {
			if in.topic == lookups || r.asOfTables[in.topic] {
				continue
			}

			all := in.phases[phase]
			if err := r.topics.write(in, all[len(all)*part/parts:len(all)*(part+1)/parts]); err != nil {
				return err
			}
		}
		time.Sleep(length / time.Duration(parts))
	}
	return nil
}

func (r *run) disturb(phase int) error {
	for _, d := range r.rounds[phase] {
		time.Sleep(r.dice.upTo(2 * time.Second))
		victim := oneOf(r.dice, r.fleet...)
		r.journal.say("disturbance: %s, %s", d.name, victim.name)
		if err := d.do(r, victim); err != nil {
			return err
		}
	}
	return nil
}

// judge waits until the result is the batch's, or a notice excuses it. It returns an error if neither happens.
func (r *run) judge(c *cause) (outcome string, excused bool, err error) {
	time.Sleep(r.soak)
	for w := newWatch(); ; {
		if err := w.wait(r); err != nil {
			return "", false, err
		}
		if w.quiet() < settleTime && !w.expired() {
			continue
		}

		// Asking costs time, so a program that has nothing to explain is only asked at the end.
		if c != nil || w.expired() {
			for _, in := range r.fleet {
				in.noteStalls()
				in.noteQueryStates()
			}
		}

		notices := r.journal.noticed()
		d := compare(r.reader.result(), r.want)
		stop := firstStop(notices)
		switch excuse := c.excuse(d, notices); {
		case r.hazard.twists.bounded && r.fleet[0].running():
			if w.expired() {
				return "", false, fmt.Errorf("stalled: the bounded run does not end; it says %s", summary(notices))
			}
		case d.none() && stop == nil && (w.caughtUp || w.expired()):
			if alarm := firstAlarm(notices); alarm != nil && c == nil && r.hazard.act == nil {
				return "", false, fmt.Errorf("false alarm: %s", alarm.text)
			}
			return fmt.Sprintf("equal to the batch's %d rows", d.wanted), false, nil
		case excuse != nil && (stop == nil || c.mayStop):
			return "excused by: " + excuse.text, true, nil
		case stop != nil:
			return "", false, fmt.Errorf("stopped without a cause: %s", stop.text)
		case w.expired() && w.caughtUp:
			return "", false, fmt.Errorf("wrong: %s; it says %s", d, summary(notices))
		case w.expired():
			return "", false, fmt.Errorf("stalled: input is unread, %s; it says %s", d, summary(notices))
		}
	}
}

// addInstance adds a host with an empty state directory.
func (r *run) addInstance() (*instance, error) {
	r.hosts++
	name := fmt.Sprint("host", r.hosts)
	in := &instance{r: r, name: name, home: filepath.Join(r.dir, name)}
	r.fleet = append(r.fleet, in)
	return in, in.replaceState("")
}

// startAll starts the instances one after another, so that the first may get ahead.
func (r *run) startAll() {
	for _, in := range r.fleet {
		if !in.running() {
			in.start()
			time.Sleep(r.dice.upTo(oneOf(r.dice, time.Millisecond, 500*time.Millisecond)))
		}
	}
}

// connect returns a client on the user's host.
func (r *run) connect(options ...kgo.Opt) *kgo.Client {
	common := []kgo.Opt{
		kgo.SeedBrokers(r.cluster.Servers()...),
		kgo.Dialer(r.user.Dial),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
		kgo.RequestTimeoutOverhead(5 * time.Second),
		kgo.DisableClientMetrics(),
	}
	client, err := kgo.NewClient(slices.Concat(common, options)...)
	if err != nil {
		panic(err) // the options are wrong
	}
	return client
}

// web returns an HTTP client on the user's host.
func (r *run) web() *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: r.user.Dial, DisableKeepAlives: true}}
}

// close ends all goroutines. The instances still have their network, which lets them end soonest.
func (r *run) close() {
	r.cluster.Net.Heal()
	for _, in := range r.fleet {
		if p := in.process; p != nil {
			p.killed.Store(true)
			p.cancel()
		}
	}
	r.reader.stop()
	if r.schemas != nil {
		r.schemas.stop()
	}
	r.processes.Wait()

	r.topics.client.Close()
	r.cluster.Close()
	for _, host := range r.cluster.Net.Hosts() {
		r.cluster.Net.Kill(host)
	}
	r.cluster.Net.Wait()
	time.Sleep(time.Minute) // for goroutines of clients that wait for a timer
}
