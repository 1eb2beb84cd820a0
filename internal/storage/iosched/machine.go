package iosched

import "time"

// Sizes, in bytes.
const (
	// MinStep is the least that is granted of a larger request. Parts of requests are multiples of it.
	MinStep = 64 << 10
	// OperationBytes is the least that an operation counts for. Volumes limit operations too, typically to one for each 32 to
	// 64 KiB of their bandwidth.
	OperationBytes = 32 << 10

	// smallCommit is the size up to which the latency of a commit hardly depends on its bytes.
	smallCommit = 128 << 10
	// fullStep is the largest write that volumes count as one operation.
	fullStep  = 256 << 10
	maxStep   = 2 << 20
	maxWindow = 64 << 20
)

const (
	// period is how often the windows adapt.
	period = 100 * time.Millisecond
	// quietAfter is how long after the last commit the background gets the whole device.
	quietAfter = time.Second

	// slowdown is how many times its usual latency the background may cost a commit. To keep a device busy, it takes about two.
	slowdown = 3
	// minCommitDelay is what the background may cost a commit on any device. Less is lost in the noise of the processor.
	minCommitDelay = time.Millisecond
	// minQueueDelay is how long a queue the background may build when it has the device to itself. It is bounded, so that the
	// classes keep their shares, and the first commit after a pause is quick.
	minQueueDelay = 20 * time.Millisecond

	// A commit shows that the device is saturated if it takes saturatedSlowdown times as long as usual and at least
	// saturatedLatency, and is not small, because records have queued up for it.
	saturatedSlowdown = 6
	saturatedLatency  = 4 * time.Millisecond
	// So does work that is overdue for saturatedOverdue without a break.
	saturatedOverdue = time.Second
)

// machine schedules one device. Times count from any moment before the first call.
type machine struct {
	waiting  queues
	inFlight int64 // bytes
	overdue  int   // requests of that class, waiting or in flight

	shared window // while there are commits; follows their latency
	whole  window // otherwise; follows the background's own latency
	// pressed is the window while there are commits and something is overdue. It grows for as long as that lasts, so that commits
	// are slowed down no more than it takes to catch up.
	pressed int64

	commitLatency minimum // of commits that the background has hardly delayed
	stepLatency   minimum // of background work that had the device to itself
	commitBytes   int64   // moving average
	rate          float64 // moving average of all bytes that the device completes in a second
	sharedUntil   time.Duration

	now      time.Duration
	lastBusy time.Duration // when the background last had something in flight
	lastLoad int64         // and how much

	periodBegan time.Duration
	periodBusy  time.Duration // with something in flight
	periodBytes int64         // completed
	limited     bool          // a request has waited, or got less than it wanted

	probing bool          // this period has the smallest window
	probed  time.Duration // when the last such period began

	saturated      time.Duration
	saturatedUntil time.Duration
	punctual       time.Duration // the last end of a period at which nothing was overdue
}

func newMachine() machine {
	return machine{shared: window{bytes: fullStep}, whole: window{bytes: 4 * fullStep}}
}

// ask adds a request. Call grant afterwards.
func (m *machine) ask(now time.Duration, r *request) {
	m.advance(now)

	if r.class == Overdue {
		m.overdue++
	}
	m.waiting.push(r)
}

// grant returns the next request that may go to the device, or nil. If nothing is in flight, one always may. So a request only
// ever waits for a completion, and the host needs no timer.
func (m *machine) grant() *request {
	r := m.waiting.peek()
	if r == nil {
		return nil
	}

	// A request waits for room instead of taking what is left, because small parts would use up the device's operations.
	limit := m.limit()
	r.granted = min(r.want, stepFor(limit))
	fits := m.inFlight+cost(r.granted) <= limit+OperationBytes

	m.limited = m.limited || !fits || r.granted < r.want
	if !fits {
		return nil
	}

	m.waiting.pop(r, cost(r.granted))
	m.inFlight += cost(r.granted)
	return r
}

// done notes that the device has completed what was granted. Call grant afterwards.
func (m *machine) done(now time.Duration, class Class, bytes int64, took time.Duration) {
	m.advance(now)

	if bytes >= MinStep && m.inFlight <= fullStep {
		m.stepLatency.sample(now, took)
	}
	m.whole.sample(took, max(slowdown*m.stepLatency.value(), minQueueDelay))

	m.periodBytes += bytes
	m.inFlight -= cost(bytes)
	if class == Overdue {
		m.overdue--
	}
}

// used notes a commit of producers that depend on the device.
func (m *machine) used(now time.Duration, bytes int64) {
	m.advance(now)
	m.sharedUntil = now + quietAfter
	m.commitBytes += (bytes - m.commitBytes) / 8
}

// committed notes a commit that has just ended.
func (m *machine) committed(now time.Duration, bytes int64, took time.Duration) {
	m.used(now, bytes)
	m.periodBytes += bytes

	ahead := int64(0)
	if m.lastBusy > now-took {
		ahead = m.lastLoad
	}

	m.learnLatency(bytes, took, ahead)
	usual := m.commitLatency.value()

	// A large commit is slow by itself, so the background answers only for its part of the bytes.
	if ahead > 0 && ahead <= m.sharedLimit()+OperationBytes {
		delay := time.Duration(float64(took) * float64(ahead) / float64(ahead+bytes))
		m.shared.sample(delay, m.allowedDelay())
	}

	if bytes > smallCommit && took >= max(saturatedSlowdown*usual, saturatedLatency) {
		m.saturate(now-took, now)
	}
}

// learnLatency estimates how long a commit takes by itself. The estimate must not grow with the load: it would allow more
// load then, and so on. So it leaves out commits that were large, or had more than the smallest window ahead of them, and errs on
// the low side with the others.
func (m *machine) learnLatency(bytes int64, took time.Duration, ahead int64) {
	usual := m.commitLatency.value()
	if ahead > MinStep || bytes > fullStep && usual > 0 {
		return
	}

	latency := took * smallCommit / time.Duration(max(bytes, smallCommit))
	if ahead > 0 {
		latency = min(latency, took*2/3) // it has waited for half of another operation, on average

		// That only raises the estimate if no window is small enough. Then the device has become slower.
		if usual > 0 && latency > usual && m.shared.bytes > MinStep {
			return
		}
	}
	m.commitLatency.sample(m.now, latency)
}

// limit returns how many bytes may be in flight.
func (m *machine) limit() int64 {
	switch {
	case m.now >= m.sharedUntil:
		return max(m.whole.bytes, m.shared.bytes)
	case m.overdue > 0:
		return max(m.pressed, m.sharedLimit(), 4*m.commitBytes)
	case m.probing:
		return MinStep
	}
	return m.sharedLimit()
}

// sharedLimit returns the limit beside commits, which has two floors. The background keeps a part of a device that commits
// would fill. And it keeps what the device is known to complete in the allowed delay: if commits are slow even so, they lack
// operations or the processor, and smaller steps would only make that worse.
func (m *machine) sharedLimit() int64 {
	proven := int64(m.rate * m.allowedDelay().Seconds())
	return max(m.shared.bytes, m.commitBytes/4, proven)
}

// allowedDelay returns what the background may cost a commit.
func (m *machine) allowedDelay() time.Duration {
	return max(slowdown*m.commitLatency.value(), minCommitDelay)
}

// yields reports whether the background has to keep commits quick.
func (m *machine) yields() bool { return m.now < m.sharedUntil && m.overdue == 0 }

// advance accounts for the time since the last call.
func (m *machine) advance(now time.Duration) {
	if m.inFlight > 0 {
		m.periodBusy += now - m.now
		m.lastBusy, m.lastLoad = now, m.inFlight
	}
	if m.overdue > 0 && m.now-m.punctual >= saturatedOverdue {
		m.saturate(m.now, now)
	}
	m.now = now

	if now-m.periodBegan >= period {
		m.endPeriod(now)
	}
}

// endPeriod adapts the windows, and begins the next period.
func (m *machine) endPeriod(now time.Duration) {
	length := now - m.periodBegan
	exhausted := m.limited && m.periodBusy >= length*3/4
	m.shared.adapt(exhausted && m.yields() && !m.probing)
	m.whole.adapt(exhausted && !m.yields() && m.limit() >= m.whole.bytes)

	if m.overdue > 0 {
		m.pressed += m.pressed / 4
	} else {
		m.pressed -= m.pressed / 8
		m.punctual = now
	}
	m.pressed = min(max(m.pressed, 2*m.sharedLimit()), m.whole.bytes)

	m.rate += (float64(m.periodBytes)/length.Seconds() - m.rate) / 3
	m.periodBegan = now
	m.periodBusy, m.periodBytes = 0, 0
	m.limited = false

	// Lasting work leaves no commit undisturbed, so it pauses now and then to show their usual latency.
	m.probing = exhausted && now-m.probed >= minimumLife/2
	if m.probing {
		m.probed = now
	}
}

// saturate counts a time in which the device has held producers up, except for what was counted already.
func (m *machine) saturate(from, to time.Duration) {
	m.saturated += to - max(from, m.saturatedUntil)
	m.saturatedUntil = to
}

// stepFor returns the most that one request gets of a window. A large window holds several, so that the device has work while
// the next one is prepared.
func stepFor(window int64) int64 {
	if window < fullStep {
		return window - window%MinStep
	}
	return min(max(window/2-window/2%fullStep, fullStep), maxStep)
}

func cost(bytes int64) int64 { return max(bytes, OperationBytes) }
