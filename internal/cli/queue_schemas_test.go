package cli

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"sync/atomic"
	"testing"
)

// startQueueWithSchema returns a site with the queue pay.q, whose subject has a schema.
func startQueueWithSchema(t *testing.T) site {
	const schema = `{"type":"record","name":"Job","fields":[{"name":"job","type":"string"}]}`

	s := startSite(t)
	s.must("pay queue create pay.q -p 2", "pay schema create pay.q-value "+s.file("job.avsc", schema))
	return s
}

func TestEncodingADelayedJobNeedsOnlyTheRightToWrite(t *testing.T) {
	t.Parallel()
	s := startQueueWithSchema(t)

	s.must("admin acl grant ann write topic:pay.*", "ann queue send pay.q --encode --delay 1h")
	s.await("pay consume pay.q.later -o start:end --decode", `\{"job":"precious"\}`)
}

func TestAnOutageOfTheRegistryCostsAJobNoAttempt(t *testing.T) {
	t.Parallel()
	s := startQueueWithSchema(t)
	s.must("pay queue send pay.q --encode")

	registry, err := url.Parse(s.env["KLAMM_REGISTRY"])
	if err != nil {
		t.Fatal(err)
	}

	// A gateway without a route answers in a way that the registry's client does not retry by itself.
	var requests atomic.Int32
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) <= 2 {
			w.WriteHeader(http.StatusMisdirectedRequest)
			return
		}

		httputil.NewSingleHostReverseProxy(registry).ServeHTTP(w, r)
	}))
	defer gateway.Close()

	s.must("pay queue work pay.q -n 1 --decode --registry " + gateway.URL + " -- go version")
	s.await("pay queue list", `pay\.q +0 +0 +0 +0`)
}

func TestADeadJobThatItsQueueRefusesStaysAlone(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("the worker needs sh")
	}
	t.Parallel()

	s := startQueueWithSchema(t)
	s.must("pay produce pay.q -p 0",
		"pay produce pay.q -p 0 --encode",
		"pay produce pay.q -p 1 --encode",
		"pay queue alter pay.q -c confluent.value.schema.validation=true",
		"pay queue work pay.q -n 3 -- sh "+s.file("reject", "exit 65"))
	s.await("pay queue list", `pay\.q +0 +0 +0 +3`)

	for range 2 {
		s.refuses("pay queue retry pay.q", `(?s)kept 1 refused job.*no schema id`)
		s.await("pay queue list", `pay\.q +2 +0 +0 +1`)
	}
}
