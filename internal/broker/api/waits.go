package api

// lateAnswer is why a fetch is slow. Its own wait does not count, so nothing is left but a late wake-up.
const lateAnswer = "records, and woke up late; the node may have been paused or overloaded"

// WaitsFor implements rpc.Waiting. acks=all waits for the other in-sync replicas and for the disk. A replica that is leaving or
// joining the ISR holds up the high watermark until the controller has decided.
func (p *parkedProduce) WaitsFor() string {
	reason := "the disk"
	for i := range p.waits {
		switch r, _ := p.waits[i].partition.Replication(); {
		case r.ISR > 1:
			return "other replicas"
		case r.Replicas > 1:
			reason = "the disk or a change of the in-sync replicas"
		}
	}
	return reason
}

// WaitsFor implements rpc.Waiting.
func (p *parkedGroup) WaitsFor() string { return "the group's other members or the disk" }

// WaitsFor implements rpc.Waiting.
func (f *fetch) WaitsFor() string { return lateAnswer }

// WaitsFor implements rpc.Waiting.
func (f *metadataFetch) WaitsFor() string { return lateAnswer }
