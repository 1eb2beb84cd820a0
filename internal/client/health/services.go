package health

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Services is the name of the check for the registry, Connect, SQL and the other services.
const Services = "services"

// maxReasonBytes limits what is read of a service's /healthz.
const maxReasonBytes = 2 << 10

// NamedServices are services that the user has named. They may run in processes of their own.
type NamedServices struct {
	// Registry holds the registry's URLs and ssl keys, by the names of client.RegistryProperty. It may be nil.
	Registry map[string]string
	// Connect and SQL are URLs, or "".
	Connect, SQL string
}

// serviceHealth is what is known about one instance of a service.
type serviceHealth struct {
	Name, URL string
	Problem   string // "" if it works
	Unknown   bool   // Problem says why its health is not known

	// Topic has the connectors or the queries of a service beside a broker, and Queries says how those are doing there.
	Topic   string
	Queries []QueryState

	place string // such as "on node 1"
}

// checkServices checks the services, their connectors and their queries, and leaves out each check that has nothing to look at.
//
// It connects only to the brokers and to the named services. What else it knows comes from groups and topics, because the address
// that some member of a group gives out must not get the user's login.
func (s *Cluster) checkServices(ctx context.Context, cl *client.Client, named NamedServices) []Result {
	var beside []serviceHealth
	var members serviceGroups
	var requests sync.WaitGroup
	requests.Go(func() { beside = s.servicesBesideBrokers(ctx, cl) })
	requests.Go(func() { members = findServiceGroups(ctx, cl) })
	requests.Wait()

	var asked []serviceHealth
	var connectors, queries []Result
	requests.Go(func() { asked = askServices(ctx, cl, named, beside) })
	requests.Go(func() { connectors = s.findConnectors(ctx, cl, named.Connect, beside, members).check() })
	requests.Go(func() { queries = s.findQueries(ctx, cl, named.SQL, beside).check() })
	requests.Wait()

	all := slices.Concat(beside, asked, members.services())
	if len(all) == 0 {
		return slices.Concat(connectors, queries)
	}

	return slices.Concat([]Result{summarizeServices(all)}, connectors, queries)
}

// keepsTopic reports whether one of some services has its connectors or queries in a topic.
func keepsTopic(services []serviceHealth, topic string) bool {
	return slices.ContainsFunc(services, func(h serviceHealth) bool { return h.Topic == topic })
}

func summarizeServices(all []serviceHealth) Result {
	var working, failed, unknown []string
	for _, h := range all {
		problem := fmt.Sprintf("%s %s: %s", h.Name, h.place, h.Problem)
		switch {
		case h.Unknown:
			unknown = append(unknown, problem)
		case h.Problem != "":
			failed = append(failed, problem)
		case !slices.Contains(working, h.Name):
			working = append(working, h.Name)
		}
	}

	switch {
	case len(failed) > 0:
		return Result{Services, statusBad, strings.Join(failed, "; "), "look for the event service_unhealthy in the service's log"}
	case len(unknown) > 0:
		return Result{Services, statusUnknown, strings.Join(unknown, "; "), ""}
	}
	return Result{Services, statusOK, strings.Join(working, ", "), ""}
}

// servicesBesideBrokers leaves out brokers that do not answer, which another check reports.
func (s *Cluster) servicesBesideBrokers(ctx context.Context, cl *client.Client) []serviceHealth {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()

	brokers := s.Answering()
	found := make([][]serviceHealth, len(brokers))
	var requests sync.WaitGroup
	for i, id := range brokers {
		requests.Go(func() { found[i] = servicesBeside(ctx, cl, id) })
	}
	requests.Wait()
	return slices.Concat(found...)
}

func servicesBeside(ctx context.Context, cl *client.Client, broker int32) []serviceHealth {
	found := askLogDirs[serviceHealth](ctx, cl, broker, tagged.Services)
	for i := range found {
		found[i].place = fmt.Sprintf("on node %d", broker)
	}
	return found
}

// askServices reads /healthz of the named services, except those that are known. It sends no login.
func askServices(ctx context.Context, cl *client.Client, named NamedServices, known []serviceHealth) []serviceHealth {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()

	var wanted []serviceHealth
	want := func(name, address string) {
		u, err := url.Parse(strings.TrimRight(address, "/"))
		if err != nil || u.Host == "" {
			return
		}
		u.User = nil
		if !slices.ContainsFunc(known, func(h serviceHealth) bool { return h.URL == u.String() }) {
			wanted = append(wanted, serviceHealth{Name: name, URL: u.String(), place: "at " + u.String()})
		}
	}
	for _, address := range config.SplitList(named.Registry[registryclient.KeyURL]) {
		want("registry", address)
	}
	want("connect", named.Connect)
	want("sql", named.SQL)

	var requests sync.WaitGroup
	for i := range wanted {
		requests.Go(func() { wanted[i].ask(ctx, cl.Config, named) })
	}
	requests.Wait()
	return wanted
}

func (h *serviceHealth) ask(ctx context.Context, cluster *client.Config, named NamedServices) {
	transport := &http.Transport{DisableKeepAlives: true}
	var properties map[string]string
	if h.Name == "registry" {
		properties = named.Registry
		transport.Proxy = http.ProxyFromEnvironment // as for its other requests
	}
	options, err := cluster.Registry(properties, true)
	if err != nil {
		h.Problem, h.Unknown = err.Error(), true
		return
	}
	transport.TLSClientConfig = options.TLS

	status, text, err := get(ctx, transport, h.URL+"/healthz")
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case err != nil:
		h.Problem, h.Unknown = "it does not answer: "+err.Error(), untrusted
	case status == http.StatusServiceUnavailable:
		h.Problem = cmp.Or(text, http.StatusText(status))
	case status >= 500:
		h.Problem = fmt.Sprintf("it answers with HTTP status %d", status)
	case status != http.StatusOK: // another product, or an older release
		h.Problem, h.Unknown = "it does not report its health", true
	}
}

// get returns the status of a page, and its text on one line if it is plain text. It follows no redirect.
func get(ctx context.Context, transport *http.Transport, address string) (status int, text string, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return 0, "", err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()

	if !strings.HasPrefix(response.Header.Get("Content-Type"), "text/plain") {
		return response.StatusCode, "", nil
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxReasonBytes))
	return response.StatusCode, strings.Join(strings.Fields(string(body)), " "), err
}
