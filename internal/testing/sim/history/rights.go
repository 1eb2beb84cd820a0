package history

import (
	"cmp"
	"maps"
	"slices"
)

// Change changes what a subject may do. The changes of a subject follow one another: each begins after the one before it was acknowledged.
type Change struct {
	// Subject is a user, a delegation token or a client id.
	Subject string `json:"subject"`
	// Stage counts the subject's changes, from 1 on. Before the first one, the subject is in stage 0.
	Stage int `json:"stage"`
	// Broker is who has acknowledged the change.
	Broker int32 `json:"broker"`
}

// Attempt is what a broker let a subject do, or did not.
type Attempt struct {
	Subject string `json:"subject"`
	Broker  int32  `json:"broker"`
	// What was tried, such as "log in".
	What string `json:"what"`
	Done bool   `json:"done"`
	// Stages lists the stages of the subject in which this is the right answer.
	Stages []int `json:"stages"`
}

// rights checks that brokers know what subjects may do. A broker has applied a change before it acknowledges it, and everything that was
// acknowledged before its process started before it serves anybody. It never goes back. All brokers have applied what was acknowledged
// before a Spread began when it ends.
func (c *checker) rights() {
	type place struct {
		subject string
		broker  int32
	}
	type attempt struct {
		*Attempt
		op *Op
	}
	changes, attempts := map[string][]*Op{}, map[place][]attempt{}
	var boots, spreads []*Op
	for i := range c.ops {
		o := &c.ops[i]
		switch {
		case o.F == Boot:
			boots = append(boots, o)
		case o.F == Spread:
			spreads = append(spreads, o)
		case o.Changed != nil:
			changes[o.Changed.Subject] = append(changes[o.Changed.Subject], o)
		}
		for k := range o.Attempts {
			a := &o.Attempts[k]
			p := place{a.Subject, a.Broker}
			attempts[p] = append(attempts[p], attempt{a, o})
		}
	}
	type fact struct { // the broker has reached a stage by a time
		at    int64
		stage int
	}
	for _, p := range slices.SortedFunc(maps.Keys(attempts), func(a, b place) int {
		return cmp.Or(cmp.Compare(a.subject, b.subject), cmp.Compare(a.broker, b.broker))
	}) {
		var known []fact
		for _, o := range changes[p.subject] {
			if o.Type != OK {
				continue
			}
			if o.Changed.Broker == p.broker {
				known = append(known, fact{o.End, o.Changed.Stage})
			}
			for _, b := range boots {
				if b.Broker == p.broker && o.End < b.Start {
					known = append(known, fact{b.Start, o.Changed.Stage})
				}
			}
			for _, s := range spreads {
				if o.End < s.Start {
					known = append(known, fact{s.End, o.Changed.Stage})
				}
			}
		}
		all := attempts[p]
		slices.SortStableFunc(all, func(a, b attempt) int { return cmp.Compare(a.op.End, b.op.End) })
		for _, a := range all {
			least, most := 0, 0
			for _, f := range known {
				if f.at < a.op.Start {
					least = max(least, f.stage)
				}
			}
			for _, o := range changes[p.subject] {
				if o.Type != Fail && o.Start < a.op.End {
					most = max(most, o.Changed.Stage)
				}
			}
			possible := slices.DeleteFunc(slices.Clone(a.Stages), func(s int) bool { return s < least || s > most })
			switch {
			case len(possible) > 0:
				known = append(known, fact{a.op.End, slices.Min(possible)})
			case a.Done:
				c.report("forbidden-but-done", true, "broker %d let %s %s at %d, which is right in the stages %v, and the broker was between stage %d and %d", p.broker, p.subject, a.What, a.op.Start, a.Stages, least, most)
			default:
				c.report("allowed-but-refused", true, "broker %d did not let %s %s at %d, which is right in the stages %v, and the broker was between stage %d and %d", p.broker, p.subject, a.What, a.op.Start, a.Stages, least, most)
			}
		}
	}
}
