package group

import (
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
)

// timeouts are what the configuration of a consumer, share or streams group says about its members. The keys have the same
// names for all three, after consumer., share. or streams. for one group, and after group.consumer. and so on for all.
type timeouts struct {
	session    time.Duration // how long a member may be silent
	heartbeat  time.Duration // how often it is to send a heartbeat
	assignment time.Duration // between two target assignments, at least
}

// knownTimeouts remembers the timeouts of groups under one image of the cluster.
type knownTimeouts struct {
	image  *metadata.Image
	groups map[string]timeouts
}

// timeouts returns the group's timeouts. What is set on the group is limited to the range that the broker allows.
func (r *run) timeouts(g anyGroup) timeouts {
	known, id := &r.m.timeouts, g.common().id
	if known.groups == nil || known.image != r.env.Image || len(known.groups) > 100_000 {
		*known = knownTimeouts{r.env.Image, make(map[string]timeouts)}
	}
	t, ok := known.groups[id]
	if !ok {
		t = r.m.o.timeouts(r.env.Image, id, g.kind())
		known.groups[id] = t
	}
	return t
}

func (o *Options) timeouts(image *metadata.Image, group string, kind Type) timeouts {
	if o.Value == nil {
		return timeouts{session: 45 * time.Second, heartbeat: 5 * time.Second, assignment: time.Second}
	}
	ms := func(key string) time.Duration {
		n, _ := strconv.ParseInt(o.Value(image, group, key), 10, 64) // checked when it was set
		return time.Duration(n) * time.Millisecond
	}
	within := func(name string) time.Duration {
		all := "group." + kind.String() + "."
		return min(max(ms(kind.String()+"."+name), ms(all+"min."+name)), ms(all+"max."+name))
	}
	return timeouts{session: within("session.timeout.ms"), heartbeat: within("heartbeat.interval.ms"), assignment: within("assignment.interval.ms")}
}
