package group

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/testing/race"
)

// bugs are mistakes that tests switch on, to check that the drivers find them. A machine's mistake is made by changing what goes
// into it.
type bugs struct {
	freeEarly  bool // the group believes that members have given up what they were only asked to give up
	forgetful  bool // a restarted coordinator does not know who has what
	patient    bool // silent members stay
	anyProcess bool // threads of one process count as processes
}

// verdict is a test that ends with its first failure, and remembers it.
type verdict struct {
	testing.TB
	why string
}

func (v *verdict) Helper() {}

func (v *verdict) Fatalf(format string, args ...any) {
	v.why = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func (v *verdict) Fatal(args ...any)                 { v.Fatalf("%s", fmt.Sprint(args...)) }
func (v *verdict) Errorf(format string, args ...any) { v.Fatalf(format, args...) }

// failure runs a test, and returns why it fails, or "".
func failure(t testing.TB, f func(testing.TB)) string {
	v := &verdict{TB: t}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if r := recover(); r != nil {
				v.why = fmt.Sprint("panic: ", r)
			}
		}()
		f(v)
	}()
	<-done
	return v.why
}

func TestDriversCatchMutants(t *testing.T) {
	if race.Enabled {
		t.Skip("machines have no goroutines to race")
	}
	consumers := func(b bugs) func(testing.TB, uint64) {
		return func(t testing.TB, seed uint64) {
			w := newWorld(t, seed)
			w.bugs = b
			w.run()
		}
	}
	classic := func(b bugs) func(testing.TB, uint64) {
		return func(t testing.TB, seed uint64) {
			d := newDriver(t, seed)
			d.bugs = b
			d.run()
		}
	}
	streams := func(b bugs) func(testing.TB, uint64) {
		return func(t testing.TB, seed uint64) {
			d := newCrowd(t, seed)
			d.bugs = b
			if err := d.run(); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, run := range map[string]func(testing.TB, uint64){
		"consumers: a partition is free before its owner has given it up": consumers(bugs{freeEarly: true}),
		"consumers: a restarted coordinator does not know who has what":   consumers(bugs{forgetful: true}),
		"consumers: silent members stay":                                  consumers(bugs{patient: true}),
		"classic: the group waits for silent members without end":         classic(bugs{patient: true}),
		"streams: a task is free before its owner has closed it":          streams(bugs{freeEarly: true}),
		"streams: a restarted coordinator does not know who has what":     streams(bugs{forgetful: true}),
		"streams: two threads of a process get the same state":            streams(bugs{anyProcess: true}),
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(100) {
				if why := failure(t, func(t testing.TB) { run(t, seed) }); why != "" {
					t.Logf("caught with seed %d: %.300s", seed, why)
					return
				}
			}
			t.Error("not caught with 100 seeds")
		})
	}
}

// lose removes what the log says about who has what.
func (s *shard) lose() {
	s.log = slices.DeleteFunc(s.log, func(r machine.Record) bool {
		kind := int16(binary.BigEndian.Uint16(r.Key))
		return kind == keyConsumerCurrent || kind == keyStreamsCurrent
	})
}
