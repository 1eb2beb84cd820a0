package engine

// minReserve is the least part of the memory budget for what no setting limits: Pebble's compactions, the client's requests,
// batches that are larger than a fetch asks for, and the runtime's bookkeeping.
const minReserve = 8 << 20

// budget says how many bytes each part of an instance may keep.
type budget struct {
	database, restoring            int // for the process
	transaction, fetched, produced int // for each thread
	// ballast is the first size of the ballast. It shrinks when the live heap exceeds heapFloor, unless that is 0.
	ballast, heapFloor int
}

// divideBudget hands out only half of the memory, because by default Go's heap grows to twice its live data.
func divideBudget(total int64, threads int, hasStores bool) budget {
	reserve := min(max(total/4, minReserve), total/2)
	live := int((total - reserve) / 2)
	perThread := live / 2 / threads
	// Restoring is not counted, because a task does not process records meanwhile.
	b := budget{database: live / 2, restoring: live / 8, transaction: perThread * 5 / 8, fetched: perThread / 4, produced: perThread / 8}
	if b.ballast, b.heapFloor = live*2/3, live; !hasStores {
		b.fetched, b.produced, b.heapFloor = perThread/2, perThread/4, 0
	}
	return b
}
