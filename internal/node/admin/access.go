package admin

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/process/httpserver"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/sasl"
	"github.com/klamm/klamm/internal/security/scram"
)

// Credentials looks up SCRAM users. Its methods are the functions of the same names in sasl.Options.
type Credentials interface {
	Credential(m scram.Mechanism, name string) (scram.Credential, bool)
	Known() bool
	Secret() []byte
}

// secure returns the TLS certificates of the admin listener, nil for plain HTTP, and its guard, nil if nobody has to
// authenticate.
func (a *Admin) secure() (certificates *auth.TLS, guard *httpserver.Guard, err error) {
	cfg, log := a.o.Config, a.o.Loggers.Logger("server")
	l := nodeconfig.Listener{Name: nodeconfig.AdminName, Protocol: cfg.AdminProtocol}
	o := httpserver.GuardOptions{
		OpenPaths:  config.SplitList(cfg.Value(nodeconfig.KeyOpenPages)),
		Authorizer: access{superUsers: cfg.SuperUsers, components: &a.components, audit: a.o.Loggers.Logger("audit")},
		Logger:     log,
		Listener:   l.Name,
	}
	get := cfg.SSLValues(l)
	if l.TLS() {
		certificates, err = auth.NewTLS(func(key string) string {
			if value := get(key); key != "ssl.client.auth" || value != "required" {
				return value
			}
			return "requested" // or nobody without a certificate could see the open pages
		}, true, log)
		if err != nil {
			return nil, nil, err
		}
		o.Certificates, o.RequireCertificate = certificates, get("ssl.client.auth") == "required"
	}
	if cfg.AdminRestricted {
		o.OpenPaths = append(o.OpenPaths, probesAndMetrics()...)
		o.Closed = "this page needs a login, because other machines can reach the admin listener; " +
			"write admin.listener=SASL_SSL://" + cfg.AdminListener + ", or start the node with --insecure-listen"
	} else if l.SASL() || cfg.AdminFollowsCluster {
		if cfg.AdminFollowsCluster {
			o.OpenPaths = append(o.OpenPaths, probesAndMetrics()...)
			o.AdmitsAnonymous = cfg.AdminAdmitsAnonymous
		}
		for _, login := range a.o.Logins {
			o.Logins = append(o.Logins, login)
		}
		if len(o.Logins) == 0 {
			users := a.o.Credentials
			login, err := sasl.New(sasl.Options{
				Mechanisms: []string{scram.SHA512.String(), scram.SHA256.String()},
				Credential: users.Credential, Known: users.Known, Secret: users.Secret, FailureDelay: time.Second / 10,
			}, log)
			if err != nil {
				return nil, nil, err
			}
			o.Logins = append(o.Logins, login)
		}
	} else if !l.TLS() || get("ssl.client.auth") == "none" {
		return certificates, nil, nil
	}
	return certificates, httpserver.NewGuard(o), nil
}

func probesAndMetrics() []string { return []string{"/livez", "/readyz", "/metrics", "/metrics/detail"} }

// access authorizes requests by the ACLs of the cluster. Until the node has those, it only admits super users.
type access struct {
	superUsers []auth.Principal
	components *atomic.Pointer[Components]
	audit      *slog.Logger
}

// Allowed implements httpserver.Authorizer.
func (a access) Allowed(r *http.Request, who auth.Subject) bool {
	c := a.components.Load()
	if c == nil {
		return who.IsAmong(a.superUsers)
	}

	allows := func(op auth.Operation) bool {
		return c.Authorizer.Allowed(who, httpserver.RemoteAddr(r), op, auth.Cluster, auth.ClusterName)
	}
	return allows(operation(r)) || allows(auth.Alter) // who may change ACLs can get any right
}

// Refuse implements httpserver.Authorizer.
func (a access) Refuse(w http.ResponseWriter, r *http.Request, who auth.Subject) {
	if a.components.Load() == nil {
		http.Error(w, "the node is starting, and only knows the permissions of super.users", http.StatusServiceUnavailable)
		return
	}
	op := operation(r)
	audit.Log{Logger: a.audit}.Refusal(audit.Refusal{
		Caller:    audit.Caller{Principal: who.String(), Remote: httpserver.RemoteAddr(r).IP.String()},
		API:       r.URL.Path,
		Operation: op,
		Resource:  auth.Cluster,
		Name:      auth.ClusterName,
	})
	text := fmt.Sprintf("%s may not see this page; allow it with klamm acl grant %s %s cluster", who, who.Name, op)
	http.Error(w, text, http.StatusForbidden)
}

// operation returns the permission on the cluster that a request needs. The log and the profiles have no records, but they
// tell more than a scraper of metrics should know.
func operation(r *http.Request) auth.Operation {
	if strings.HasPrefix(r.URL.Path, "/debug/") {
		return auth.DescribeConfigs
	}
	return auth.Describe
}
