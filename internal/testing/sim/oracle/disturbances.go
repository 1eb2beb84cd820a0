package oracle

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// disturbance is something that every program has to survive. It has ended when its function returns.
type disturbance struct {
	name string
	do   func(r *run, victim *instance) error
}

// disturbances returns those that a scenario allows. What is listed more often happens more often.
func (s *scenario) disturbances() []disturbance {
	all := []disturbance{
		{"restart", restart},
		{"scaleOut", scaleOut},
		{"loseState", loseState},
		{"damageState", damageState},
		{"oldState", oldState},
	}
	if s.isSQL() {
		all = append(all, disturbance{"pauseQueries", pauseQueries})
	}
	if s.instant {
		return all
	}

	all = append(all,
		disturbance{"kill", kill},
		disturbance{"kill", kill},
		disturbance{"pause", pause},
		disturbance{"pause", pause},
		disturbance{"slowLinks", slowLinks},
		disturbance{"stopInRebalance", stopInRebalance},
		disturbance{"stopCutOff", stopCutOff},
	)
	if s.hazard.atLeastOnce && s.stateful {
		// Only a transaction keeps the late writes of a removed instance from replacing those of its successor.
		all = slices.DeleteFunc(all, func(d disturbance) bool { return d.name == "pause" })
	}
	if s.brokers > 1 {
		for range len(all) {
			all = append(all, disturbance{"brokerFault", brokerFault})
		}
	}
	return all
}

// absence returns how long an instance is away. That is sometimes longer than its session and its transaction last.
func (r *run) absence() time.Duration {
	return r.dice.upTo(oneOf(r.dice, time.Second, 2*sessionTimeout))
}

// takeDown stops an instance cleanly or kills it.
func (r *run) takeDown(in *instance) error {
	if r.instant || r.dice.oneIn(2) {
		return in.stop()
	}
	return in.kill()
}

// whileDown changes something while an instance is not running.
func (r *run) whileDown(in *instance, change func() error) error {
	if err := r.takeDown(in); err != nil {
		return err
	}
	if err := change(); err != nil {
		return err
	}

	in.start()
	return nil
}

func restart(r *run, in *instance) error {
	defer in.start()
	defer time.Sleep(r.absence())
	return in.stop()
}

func kill(r *run, in *instance) error {
	defer in.start()
	defer time.Sleep(r.absence())
	return in.kill()
}

// pause stops an instance's network. Its timers go on, because all goroutines share one clock.
func pause(r *run, in *instance) error {
	r.cluster.Net.Pause(in.name, true)
	time.Sleep(r.absence())
	r.cluster.Net.Pause(in.name, false)
	return nil
}

func slowLinks(r *run, in *instance) error {
	delay := r.dice.upTo(300 * time.Millisecond)
	for _, m := range r.cluster.Machines {
		r.cluster.Net.Slow(in.name, m.Name, delay)
		r.cluster.Net.Slow(m.Name, in.name, delay)
	}

	time.Sleep(r.absence())
	r.cluster.Net.Heal()
	return nil
}

func scaleOut(r *run, _ *instance) error {
	in, err := r.addInstance()
	if err != nil {
		return err
	}

	in.start()
	return nil
}

// stopInRebalance stops a new instance while the group waits for a member that has died.
func stopInRebalance(r *run, in *instance) error {
	return r.whileDown(in, func() error {
		joining, err := r.addInstance()
		if err != nil {
			return err
		}

		joining.start()
		time.Sleep(r.dice.upTo(2 * time.Second))
		r.fleet = r.fleet[:len(r.fleet)-1]
		return joining.stop()
	})
}

// stopCutOff stops an instance that cannot reach the brokers.
func stopCutOff(r *run, in *instance) error {
	r.cluster.Net.Pause(in.name, true)
	time.Sleep(r.dice.upTo(time.Second))
	err := in.stopWithin(cutOffStopTimeout)

	r.cluster.Net.Kill(in.name) // what it has sent meanwhile is lost
	in.start()
	return err
}

func pauseQueries(r *run, _ *instance) error {
	if err := r.execute("PAUSE ALL;"); err != nil {
		return err
	}

	time.Sleep(r.absence())
	return r.execute("RESUME ALL;")
}

func loseState(r *run, in *instance) error {
	return r.whileDown(in, func() error { return in.replaceState("") })
}

// oldState puts back a copy of the state that was made a little earlier.
func oldState(r *run, in *instance) error {
	backup, err := in.snapshot()
	if err != nil {
		return err
	}

	time.Sleep(r.dice.upTo(3 * time.Second))
	return r.whileDown(in, func() error { return in.replaceState(backup) })
}

// damageState deletes, shortens or changes one file.
func damageState(r *run, in *instance) error {
	return r.whileDown(in, func() error {
		trouble{in.home, worn}.begin()

		var files []string
		err := filepath.WalkDir(in.dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() {
				files = append(files, path)
			}
			return err
		})
		if err != nil || len(files) == 0 {
			return err
		}

		path := oneOf(r.dice, files...)
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if len(data) == 0 || r.dice.oneIn(3) {
			r.journal.say("delete %s", path)
			return os.Remove(path)
		}

		at := r.dice.IntN(len(data))
		if r.dice.oneIn(2) {
			r.journal.say("cut %s at byte %d", path, at)
			data = data[:at]
		} else {
			r.journal.say("change byte %d of %s", at, path)
			data[at] ^= 0x10
		}
		return os.WriteFile(path, data, 0o600)
	})
}

func brokerFault(r *run, _ *instance) error {
	what, err := r.nemesis.Strike()
	r.journal.say("the brokers have recovered from: %s", what)
	return err
}
