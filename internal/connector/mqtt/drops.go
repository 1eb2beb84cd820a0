package mqtt

import (
	"math"
	"slices"
	"strings"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
)

const (
	// markerTopic has a retained message in Mosquitto, which names the broker.
	markerTopic = "$SYS/broker/version"
	// A marker is due markerDelay after markerMessages have arrived. Fewer cannot have come from a full queue.
	markerMessages = 10
	markerDelay    = time.Second
)

// dropWatch finds the messages that Mosquitto has dropped because the session's queue was full.
//
// MQTT tells nobody of that. But Mosquitto numbers a client's messages before it queues them, so the dropped ones leave
// a gap. A gap shows only when another message follows, and means nothing with other brokers. The task therefore asks
// for a marker, the message of markerTopic, which settles both.
type dropWatch struct {
	off bool
	// needsGap delays the first request until there is a gap. Some brokers answer it by closing the connection.
	needsGap    bool
	isMosquitto bool

	lastID   uint16 // 0 before the first message
	skipped  int64  // ids that are not reported yet
	unmarked int    // messages since the last request
	delay    time.Duration
	due      <-chan time.Time // nil unless a request is planned
	request  paho.Token       // the last one
}

// see notes a message, and plans the request for a marker.
func (w *dropWatch) see(m paho.Message) {
	if id := m.MessageID(); m.Qos() > 0 {
		// Ids go round without 0. Between repeated messages, a gap stands for acknowledged ones.
		step := (int64(id) - int64(w.lastID) + math.MaxUint16) % math.MaxUint16
		if w.lastID != 0 && step > 1 && !m.Duplicate() {
			w.skipped += step - 1
		}
		w.lastID = id
		w.unmarked++
	}

	if m.Topic() == markerTopic {
		w.isMosquitto = strings.HasPrefix(string(m.Payload()), "mosquitto")
		return
	}

	suspect := w.skipped > 0 || w.unmarked >= markerMessages && (w.isMosquitto || !w.needsGap)
	if suspect && w.due == nil && !w.off {
		w.due = time.After(markerDelay + w.delay)
	}
}

// ask requests a marker, and leaves no subscription in the session. Other brokers are asked less and less often.
func (w *dropWatch) ask(client paho.Client) {
	w.request = client.Subscribe(markerTopic, 1, nil)
	client.Unsubscribe(markerTopic)

	w.due = nil
	w.unmarked = 0
	w.delay = 2*w.delay + markerDelay
}

// dropped returns how many messages were found missing since the last call.
func (w *dropWatch) dropped() int64 {
	if w.off || !w.isMosquitto {
		return 0
	}

	n := w.skipped
	w.skipped = 0
	w.delay = 0
	return n
}

// wasRefused reports, once the connection is lost, whether that was the broker's answer to a request.
func (w *dropWatch) wasRefused() bool {
	if w.off || w.isMosquitto || w.request == nil {
		return false
	}

	select {
	case <-w.request.Done():
		return w.request.Error() != nil
	default:
		return true
	}
}

// anyOverlap reports whether a topic can match two of the filters. Mosquitto then skips an id for the second match.
func anyOverlap(filters []string) bool {
	for i, filter := range filters {
		if slices.ContainsFunc(filters[:i], func(other string) bool { return overlap(filter, other) }) {
			return true
		}
	}
	return false
}

func overlap(first, second string) bool {
	a, b := levelsOf(first), levelsOf(second)
	if strings.HasPrefix(a[0], "$") != strings.HasPrefix(b[0], "$") { // no wildcard matches a leading $
		return false
	}

	for len(a) > 0 && len(b) > 0 && a[0] != "#" && b[0] != "#" {
		if a[0] != b[0] && a[0] != "+" && b[0] != "+" {
			return false
		}
		a, b = a[1:], b[1:]
	}

	rest := []string{"#"}
	return len(a)+len(b) == 0 || slices.Equal(a, rest) || slices.Equal(b, rest)
}

// levelsOf leaves out the group of a shared subscription.
func levelsOf(filter string) []string {
	levels := strings.Split(filter, "/")
	if len(levels) > 2 && levels[0] == "$share" {
		return levels[2:]
	}
	return levels
}
