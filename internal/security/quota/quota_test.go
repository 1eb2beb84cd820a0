package quota

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// quotaOf is a quota as the tests write it: user=alice client-id=<default>.
type quotaOf struct {
	entity string
	limit  float64
}

// image returns metadata with quotas of a kind.
func image(t *testing.T, k Kind, quotas ...quotaOf) *metadata.Image {
	t.Helper()
	var recs []metadata.Record
	for _, q := range quotas {
		r := &wire.ClientQuotaRecord{KeyField: k.String(), Value: q.limit}
		for part := range strings.FieldsSeq(q.entity) {
			kind, name, _ := strings.Cut(part, "=")
			e := wire.ClientQuotaRecordEntityData{EntityType: kind}
			if name != "<default>" {
				e.EntityName = &name
			}
			r.Entity = append(r.Entity, e)
		}
		recs = append(recs, r)
	}
	img, _, err := metadata.New("c").Apply(recs, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	return img
}

// order is the order of precedence in Kafka's documentation.
var order = []string{
	"user=U client-id=I", "user=U client-id=<default>", "user=U", "user=<default> client-id=I",
	"user=<default> client-id=<default>", "user=<default>", "client-id=I", "client-id=<default>",
}

func TestTheMostSpecificQuotaApplies(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	names := []string{"a", "b", "c"}
	for round := range 100 {
		set := map[string]float64{}
		var all []quotaOf
		for range r.IntN(9) {
			e := strings.NewReplacer("U", names[r.IntN(2)], "I", names[r.IntN(2)]).Replace(order[r.IntN(len(order))])
			if set[e] == 0 {
				set[e] = float64(1 + round + len(set))
				all = append(all, quotaOf{e, set[e]})
			}
		}
		q := From(image(t, Produced, all...), nil)
		if !q[Fetched].Empty() || q[Produced].Empty() != (len(set) == 0) {
			t.Fatalf("%v: %v", set, q)
		}
		for _, user := range names {
			for _, id := range names {
				want := 0.0
				for _, e := range order {
					if want = set[strings.NewReplacer("U", user, "I", id).Replace(e)]; want != 0 {
						break
					}
				}
				if got, _, ok := q[Produced].of(Client{user, id}); got != want || ok != (want != 0) {
					t.Fatalf("quotas %v, user %s, client id %s: %v, want %v", set, user, id, got, want)
				}
			}
		}
	}
}

func TestWhoSharesAQuota(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		quota  string
		shared string // clients that use one account, with those of others after a semicolon
	}{
		{"user=a", "a/1 a/2"},
		{"user=<default>", "a/1 a/2; b/1"},
		{"client-id=1", "a/1 b/1"},
		{"client-id=<default>", "a/1 b/1; a/2"},
		{"user=a client-id=1", "a/1"},
		{"user=a client-id=<default>", "a/1; a/2"},
		{"user=<default> client-id=1", "a/1; b/1"},
		{"user=<default> client-id=<default>", "a/1; a/2; b/1"},
	} {
		var u Usage
		u.Set(From(image(t, Fetched, quotaOf{c.quota, 5}), nil)[Fetched], DefaultWindow)
		seen := map[*Account]int{}
		for i, group := range strings.Split(c.shared, ";") {
			for _, client := range strings.Fields(group) {
				user, id, _ := strings.Cut(client, "/")
				a := u.Of(Client{user, id}, now)
				if a == nil {
					t.Fatalf("%s does not apply to %s", c.quota, client)
				}
				if by, known := seen[a]; known && by != i {
					t.Errorf("%s: %s shares it with group %d", c.quota, client, by)
				}
				seen[a] = i
			}
		}
		if want := strings.Count(c.shared, ";") + 1; len(seen) != want {
			t.Errorf("%s: %d accounts, want %d", c.quota, len(seen), want)
		}
	}
}

func TestAddressesHaveOneForm(t *testing.T) {
	img := image(t, Connections, quotaOf{"ip=::ffff:10.0.0.1", 1}, quotaOf{"ip=host", 2}, quotaOf{"ip=nowhere", 3}, quotaOf{"ip=<default>", 4})
	q := From(img, func(host string) []string {
		if host == "host" {
			return []string{"10.0.0.2", "fe80::1%eth0"}
		}
		return nil
	})
	for addr, want := range map[string]float64{"10.0.0.1": 1, "10.0.0.2": 2, "fe80::1": 2, "10.0.0.3": 4} {
		if got, _, _ := q[Connections].of(Client{User: addr}); got != want {
			t.Errorf("%s: %v, want %v", addr, got, want)
		}
	}
}

func TestValues(t *testing.T) {
	for _, c := range []struct {
		kind  Kind
		value float64
		ok    bool
	}{
		{Produced, 1, true}, {Produced, 0, false}, {Produced, -1, false}, {Produced, 1.5, false}, {Produced, 5.0000001, true}, {Produced, 1e300, false}, {Fetched, math.NaN(), false},
		{RequestTime, .1, true}, {RequestTime, 0, false}, {Mutations, 2.5, true}, {Connections, 1 << 31, false}, {Connections, 1<<31 - 1, true},
	} {
		if err := c.kind.Check(c.value); (err == nil) != c.ok {
			t.Errorf("%s=%v: %v", c.kind, c.value, err)
		}
	}
	for k := range kinds {
		if got, ok := KindOf(k.String()); got != k || !ok {
			t.Errorf("%s is %d", k, got)
		}
	}
}

// event is something that a naive model remembers.
type event struct {
	at time.Duration
	n  float64
}

// naive measures the excess of a rate from all events since the beginning.
func naive(events []event, w Window, limit float64, now time.Duration) time.Duration {
	type span struct {
		first, last time.Duration
		sum         float64
	}
	var samples []span
	for _, e := range events {
		if n := len(samples); n == 0 || e.at-samples[n-1].first >= w.Size {
			samples = append(samples, span{first: e.at})
		}
		s := &samples[len(samples)-1]
		s.last, s.sum = e.at, s.sum+e.n
	}
	sum, elapsed := 0.0, time.Duration(0)
	for _, s := range samples {
		if now-s.last < time.Duration(w.Samples)*w.Size {
			sum, elapsed = sum+s.sum, max(elapsed, now-s.first)
		}
	}
	for elapsed/w.Size < time.Duration(w.Samples-1) {
		elapsed += w.Size
	}
	elapsed = max(elapsed, w.Size)
	if over := sum/limit - elapsed.Seconds(); over > 0 {
		return time.Duration(math.Round(over*1000)) * time.Millisecond
	}
	return 0
}

func TestRatesAreThoseOfANaiveModel(t *testing.T) {
	for seed := range uint64(25) {
		r := rand.New(rand.NewPCG(seed, 1))
		w := Window{Samples: 1 + r.IntN(12), Size: time.Duration(1+r.IntN(3)) * time.Second}
		limit := float64(1 + r.IntN(100))
		var u Usage
		u.Set(From(image(t, Produced, quotaOf{"user=a", limit}), nil)[Produced], w)
		start := time.Now()
		a := u.Of(Client{User: "a"}, start)
		var events []event
		at := time.Duration(0)
		for step := range 400 {
			at += time.Duration(r.IntN(3000)) * time.Millisecond
			if r.IntN(50) == 0 {
				at += 20 * time.Second
			}
			n := float64(r.IntN(300))
			events = append(events, event{at, n})
			got, want := u.Charge(a, n, start.Add(at)), naive(events, w, limit, at)
			if d := got - want; d < -time.Millisecond || d > time.Millisecond { // sums differ in their last digits
				t.Fatalf("seed %d, step %d, window %v, limit %v: wait %v, want %v", seed, step, w, limit, got, want)
			}
		}
	}
}

// Clients that wait as long as they are told to get what their quota allows. As in Kafka, requests that are as large as what the
// quota allows in the whole window get through faster, because the samples forget them before their time is over.
func TestObedientClientsGetTheirQuota(t *testing.T) {
	const limit = 1000
	for _, c := range []struct {
		size    float64
		clients int
	}{{10, 1}, {100, 1}, {1000, 1}, {5000, 1}, {10, 7}, {100, 7}} {
		var u Usage
		u.Set(From(image(t, Produced, quotaOf{"user=<default>", limit}), nil)[Produced], DefaultWindow)
		start := time.Now()
		next := make([]time.Duration, c.clients) // when each sends its next request
		sum, end := 0.0, time.Hour
		for {
			i := slices.Index(next, slices.Min(next))
			at := next[i]
			if at > end {
				break
			}
			next[i] = at + time.Millisecond + u.Charge(u.Of(Client{User: "a"}, start.Add(at)), c.size, start.Add(at))
			sum += c.size
		}
		if rate := sum / end.Seconds(); rate > 1.1*limit || rate < .9*limit {
			t.Errorf("%d clients with requests of %v bytes: %.0f bytes per second with a quota of %d", c.clients, c.size, rate, limit)
		}
	}
}

func TestSpendingMoreThanThereIs(t *testing.T) {
	var u Usage
	u.Set(From(image(t, Mutations, quotaOf{"client-id=c", 10}), nil)[Mutations], Window{Samples: 10, Size: time.Second})
	now := time.Now()
	if u.Of(Client{"a", "other"}, now) != nil {
		t.Error("a client without a quota has an account")
	}
	a := u.Of(Client{"a", "c"}, now)
	step := func(n float64, strict bool, after, wait time.Duration, ok bool) {
		t.Helper()
		now = now.Add(after)
		if w, k := u.Spend(a, n, strict, now); w != wait || k != ok {
			t.Errorf("%v tokens: wait %v, ok %t, want %v, %t", n, w, k, wait, ok)
		}
	}
	step(90, true, 0, 0, true)                           // leaves 10
	step(90, true, 0, 0, true)                           // leaves -80
	step(90, true, 0, 8*time.Second, false)              // takes nothing
	step(5, true, 5*time.Second, 3*time.Second, false)   // -30
	step(5, false, 0, 3*time.Second+time.Second/2, true) // leaves -35
	step(1, true, 3*time.Second+time.Second/2, 0, true)  // leaves -1
	step(1000, false, time.Hour, 90*time.Second, true)   // the bucket was full
	step(1, true, 89*time.Second, time.Second, false)    // -10
	step(1, false, 2*time.Second, 0, true)               // leaves 9
	step(1, true, 0, 0, true)
}

func TestClientsCannotTakeAllMemory(t *testing.T) {
	var u Usage
	u.Set(From(image(t, Fetched, quotaOf{"client-id=<default>", 1000}), nil)[Fetched], DefaultWindow)
	now := time.Now()
	for i := range mostAccounts + 1000 {
		u.Charge(u.Of(Client{ID: fmt.Sprint(i)}, now), 1, now)
	}
	if len(u.accounts) > mostAccounts+1 {
		t.Errorf("%d accounts", len(u.accounts))
	}
	now = now.Add(time.Minute)
	u.Charge(u.Of(Client{ID: "later"}, now), 1, now)
	if len(u.accounts) > 1 {
		t.Errorf("%d accounts are left, want 1", len(u.accounts))
	}
	if used := u.Used(now); len(used) != 1 || used[0].ID != "later" || used[0].Rate != .1 {
		t.Errorf("used: %+v", used)
	}
}

func TestChargingAllocatesNothing(t *testing.T) {
	var u Usage
	u.Set(From(image(t, Produced, quotaOf{"user=<default>", 1e9}), nil)[Produced], DefaultWindow)
	now := time.Now()
	round := func() {
		now = now.Add(time.Second / 3)
		u.Charge(u.Of(Client{"alice", "1"}, now), 1, now)
	}
	for range 100 {
		round()
	}
	if n := testing.AllocsPerRun(100, round); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
