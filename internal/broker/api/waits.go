package api

// WaitsFor implements rpc.Waiting: acks=all waits for other replicas or, if there are none, for the disk.
func (p *parkedProduce) WaitsFor() string {
	for i := range p.waits {
		if len(p.waits[i].partition.ISR()) > 1 {
			return "other replicas"
		}
	}
	return "the disk"
}

// WaitsFor implements rpc.Waiting.
func (p *parkedGroup) WaitsFor() string { return "the group's other members or the disk" }
