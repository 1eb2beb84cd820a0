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
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/logdirs"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Services is the name of the check for the registry, Connect, SQL and the other services.
const Services = "services"

const (
	// maxReasonBytes limits what is read of a service's /healthz.
	maxReasonBytes = 2 << 10
	// maxInstances is how many instances with a problem a result names.
	maxInstances = 12
)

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

	// Topic has the service's connectors or queries.
	Topic string
	// Queries has an item for each query of a server beside a broker. Only their number counts: it shows a missing report.
	Queries []struct{}

	place string // such as "on node 1", or "" if it is not known
	try   string // what to do if its health is not known
}

func (h serviceHealth) describe() string {
	return strings.TrimSpace(h.Name+" "+h.place) + ": " + h.Problem
}

// remedy returns what to do about a problem. A node of an earlier release sends only its text, so that is what counts.
func (h serviceHealth) remedy() string {
	before, _, isDeleted := strings.Cut(h.Problem, " was deleted,")
	_, topic, isNamed := humanize.CutLast(before, "topic ")

	switch {
	case isDeleted && isNamed:
		return "klamm topic restore " + humanize.Quote(topic) + ", then restart the service"
	case strings.Contains(h.Problem, " was deleted and created again,"):
		return "restart the service, if the topic has its records again"
	}
	return "look for the event service_unhealthy in the service's log"
}

// serviceFacts is what the brokers, the reports and the groups say about the services.
type serviceFacts struct {
	named NamedServices
	// beside is what the brokers say about the services in their processes. It includes those that never report, and those
	// that cannot because they have no access to the cluster.
	beside []serviceHealth
	missed unanswered
	reported
	groups serviceGroups
}

// checkServices checks the services, their connectors and their queries, and leaves out each check that has nothing to look at.
//
// The state of a job comes from its service's report, or from a named service that does not report, such as Java's worker.
// Groups and stored definitions only show which jobs exist: one that nobody runs is bad, and one without a report is unknown.
//
// It connects only to the brokers and to the named services. What else it knows comes from topics and groups, because the address
// that some report or member gives out must not get the user's login.
func (s *Cluster) checkServices(ctx context.Context, cl *client.Client, named NamedServices, read func() reported) []Result {
	found := &serviceFacts{named: named}
	var requests sync.WaitGroup
	requests.Go(func() { found.beside, found.missed = s.servicesBesideBrokers(ctx, cl) })
	requests.Go(func() { found.reported = read() })
	requests.Go(func() { found.groups = findServiceGroups(ctx, cl) })
	requests.Wait()

	var asked []serviceHealth
	var connectors, queries []Result
	requests.Go(func() { asked = askServices(ctx, cl, named, found.beside) })
	requests.Go(func() { connectors = s.findConnectors(ctx, cl, found).check() })
	requests.Go(func() { queries = s.findQueries(ctx, cl, found).check() })
	requests.Wait()

	return client.Map(slices.Concat(found.check(asked), connectors, queries), Result.onOneLine)
}

// check returns nothing if it is certain that there are no services. asked are the named ones.
func (f *serviceFacts) check(asked []serviceHealth) []Result {
	all := slices.Concat(f.beside, asked)
	for _, report := range slices.Concat(f.current, f.doubtful) {
		if h := healthOf(report); !f.isBeside(report) || h.Unknown && !report.Silent && !report.Starting {
			all = append(all, h)
		}
	}

	for _, name := range f.groups.services() {
		if !slices.ContainsFunc(all, func(h serviceHealth) bool { return h.Name == name }) {
			all = append(all, serviceHealth{
				Name:    name,
				Problem: f.unreported("its group has members, but it does not report its health").what,
				Unknown: true,
				try:     allowReports,
			})
		}
	}
	if f.groups.hasOtherWorkers() {
		all = append(all, serviceHealth{Name: "connect"})
	}

	results := summarizeServices(all)
	switch {
	case slices.ContainsFunc(results, Result.isProblem):
	case f.err != nil:
		return []Result{unreadableTopic(reports.Topic, f.err).result(Services)}
	case len(results) > 0 && results[0].Status == statusUnknown:
	case f.groups.missing != nil && len(f.missed) == 0:
		return []Result{Unknown(Services, "their groups cannot be listed", f.groups.missing)}
	default:
		return f.missed.qualify(Services, results...)
	}
	return results
}

// isBeside reports whether a broker has answered for the instance of a report.
func (f *serviceFacts) isBeside(report reports.Report) bool {
	return slices.ContainsFunc(f.beside, func(h serviceHealth) bool {
		return h.Name == report.Service && h.place == "on "+report.Instance
	})
}

// speaksFor reports whether the reports account for the jobs of a named service. It then does not matter if the service refuses
// the user, for example because her password is not sent without TLS.
func (f *serviceFacts) speaksFor(service, address string) bool {
	if slices.ContainsFunc(f.beside, func(h serviceHealth) bool { return h.URL == strings.TrimRight(address, "/") }) {
		return true // if it has jobs and no report, their check says that
	}
	if service == "connect" && f.groups.hasOtherWorkers() { // the address may be theirs
		return false
	}
	return slices.ContainsFunc(f.current, func(r reports.Report) bool { return r.Service == service })
}

// unhealthy returns an instance with some state topic that says it cannot do its work.
func (f *serviceFacts) unhealthy(topic string) (serviceHealth, bool) {
	for _, h := range slices.Concat(f.beside, client.Map(f.current, healthOf)) {
		if topic != "" && h.Topic == topic && h.Problem != "" && !h.Unknown {
			return h, true
		}
	}
	return serviceHealth{}, false
}

// isKept reports whether a service that has answered or reported has its connectors or queries in a topic.
func (f *serviceFacts) isKept(topic string) bool {
	return f.covers(topic) || slices.ContainsFunc(f.beside, func(h serviceHealth) bool { return h.Topic == topic })
}

func summarizeServices(all []serviceHealth) []Result {
	var working, failed, unknown []string
	var try, remedy string
	for _, h := range all {
		switch {
		case h.Unknown:
			unknown = append(unknown, h.describe())
			try = cmp.Or(try, h.try)
		case h.Problem != "":
			failed = append(failed, h.describe())
			remedy = cmp.Or(remedy, h.remedy())
		case !slices.Contains(working, h.Name):
			working = append(working, h.Name)
		}
	}

	switch {
	case len(failed) > 0:
		return []Result{{Services, statusBad, joinSome(failed), remedy}}
	case len(unknown) > 0:
		return []Result{{Services, statusUnknown, joinSome(unknown), try}}
	case len(working) > 0:
		return []Result{{Services, statusOK, strings.Join(working, ", "), ""}}
	}
	return nil
}

// joinSome keeps the detail short if many instances have a problem.
func joinSome(problems []string) string {
	if more := len(problems) - maxInstances; more > 1 {
		problems = append(problems[:maxInstances:maxInstances], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(problems, "; ")
}

// servicesBesideBrokers leaves out brokers that are known not to answer, which another check reports.
func (s *Cluster) servicesBesideBrokers(ctx context.Context, cl *client.Client) ([]serviceHealth, unanswered) {
	found, missed := askEach(ctx, s.Answering(), func(ctx context.Context, broker int32) ([]serviceHealth, error) {
		beside, err := logdirs.Field[serviceHealth](ctx, cl, broker, tagged.Services)
		for i := range beside {
			beside[i].place = "on " + reports.NodeInstance(broker)
		}
		return beside, err
	})

	return slices.Concat(found...), missed
}

// askServices reads /healthz of the named services, except those that are known. It sends no login.
func askServices(ctx context.Context, cl *client.Client, named NamedServices, known []serviceHealth) []serviceHealth {
	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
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
