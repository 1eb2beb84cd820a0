package placement

import "slices"

// Stranded are the replicas of a broker that is down which no rebuild can replace, as the cluster is now.
type Stranded struct {
	Replicas int
	// Reasons say why, each as the end of a sentence.
	Reasons []string
}

// FindStranded returns the stranded replicas by broker. Unlike a plan, it does not wait until a rebuild is due. It does not look at
// the disks, whose room changes until then.
func FindStranded(brokers []Broker, parts []Partition) map[int32]Stranded {
	holds := map[int32]bool{} // has an entry for each broker that is down
	for _, b := range brokers {
		if b.Fenced {
			holds[b.ID] = false
		}
	}
	if len(holds) == 0 {
		return nil
	}

	isUp := func(id int32) bool {
		_, isDown := holds[id]
		return !isDown
	}
	lostOf := func(part *Partition) []int32 {
		if len(part.OutOfSync) == 0 {
			return nil
		}
		return slices.DeleteFunc(slices.Clone(part.Replicas), isUp)
	}

	down := 0
	for i := range parts {
		for _, id := range lostOf(&parts[i]) {
			if !holds[id] {
				holds[id] = true
				down++
			}
		}
	}
	widespread := isWidespread(len(brokers)-len(holds), down)

	found := map[int32]Stranded{}
	for i := range parts {
		part := &parts[i]
		for nth, id := range lostOf(part) {
			var why obstacle
			switch {
			case part.inSync() <= 0:
				why = noLeader
			case nth >= countTakers(brokers, part):
				why = noBroker
			case widespread && part.inSync() >= min(part.MinISR, len(part.Replicas)):
				why = outage
			default:
				continue
			}

			s := found[id]
			s.Replicas++
			if !slices.Contains(s.Reasons, string(why)) {
				s.Reasons = append(s.Reasons, string(why))
			}
			found[id] = s
		}
	}
	return found
}

// countTakers returns how many brokers could take a further replica of a partition.
func countTakers(brokers []Broker, part *Partition) (n int) {
	for _, b := range brokers {
		if b.Open() && !(part.Tiered && b.NoStore) && !slices.Contains(part.Replicas, b.ID) {
			n++
		}
	}
	return n
}
