package explain

import (
	"context"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/client/logdirs"
)

// addDamage asks the brokers of some partitions about their damaged records. Those that do not answer add nothing.
func (e *explainer) addDamage(ctx context.Context, all []*facts) {
	byName := map[string]*facts{}
	var brokers []int32
	for _, p := range all {
		byName[p.name()] = p
		for _, id := range p.Replicas {
			if p.up[id] {
				brokers = append(brokers, id)
			}
		}
	}

	for _, place := range logdirs.Damage(ctx, e.cl, brokers) {
		if p := byName[fmt.Sprintf("%s/%d", place.Topic, place.Partition)]; p != nil {
			p.damage = append(p.damage, damagedPlace(place))
		}
	}
}

type damagedPlace logdirs.DamagedPlace

// damageCauses says what is damaged in the partition. Records that all replicas have lost are named once.
func (p *facts) damageCauses() (list []Cause) {
	named := map[int64]bool{}
	for _, d := range p.damage {
		switch {
		case d.Lost && named[d.From]:
		case d.Lost:
			named[d.From] = true
			list = append(list, p.lost(d))
		case d.Problem != "":
			why := fmt.Sprintf("%s damaged on broker %d, and its repair has to wait: %s.", d.offsets(), d.Broker, d.Problem)
			list = append(list, Cause{State: Stuck, Why: why, Try: "klamm cluster health"})
		default:
			why := fmt.Sprintf("%s damaged on broker %d, which is fetching an intact copy.", d.offsets(), d.Broker)
			list = append(list, Cause{State: Waiting, Why: why})
		}
	}
	return list
}

// offsets begins a sentence about the damaged offsets.
func (d damagedPlace) offsets() string {
	switch {
	case d.To == 0:
		return fmt.Sprintf("The records from offset %d are", d.From)
	case d.To == d.From+1:
		return fmt.Sprintf("Offset %d is", d.From)
	}
	return fmt.Sprintf("Offsets %d to %d are", d.From, d.To-1)
}

// lost says how to go on without records that have no copy left.
func (p *facts) lost(d damagedPlace) Cause {
	accept := fmt.Sprintf("klamm topic alter %s --set unclean.leader.election.enable=true", d.Topic)
	k := Cause{State: Stuck, Why: d.offsets() + " damaged, and no replica has an intact copy."}

	if strings.HasPrefix(d.Topic, "__") {
		k.Why += " The partition's coordinator cannot be loaded without losing the commits or transactions in them."
		k.Try = "to accept that: " + accept
		return k
	}

	k.Why += " Readers get an error there. The records before and after can be read."
	k.Try = fmt.Sprintf("to get them from a backup: klamm topic restore %[1]s --at TIME --as NAME; "+
		"to read on without them: klamm group seek GROUP --to %[1]s:%[2]d=%[3]d", d.Topic, d.Partition, d.To)
	if p.trimmable {
		k.Try += fmt.Sprintf("; to drop them and all before: klamm topic trim %s --partition %d:%d", d.Topic, d.Partition, d.To)
	}
	if d.RefusesWrites {
		k.Why += " Writes are refused, because these records may have been acknowledged."
		k.Try += "; to write again: " + accept
	}
	return k
}
