package console

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/service"
)

const (
	// mcpPath is where a site speaks the Model Context Protocol.
	mcpPath = "/mcp"
	// maxCallBytes limits a message from an assistant.
	maxCallBytes = 1 << 20
)

// caller is on whose behalf an assistant calls a tool.
type caller struct {
	session *session
	// http has the caller's address for the audit log. Its context ends when the caller leaves.
	http *http.Request
}

type callerKey struct{}

// ServeMCP offers the tools of /mcp to one assistant, with the credentials in env, until ctx ends, or its input has ended
// and its calls are answered.
func ServeMCP(ctx context.Context, o Options, env service.Env, in io.Reader, out io.Writer) error {
	s, err := openSite(o, env, nil)
	if err != nil {
		return err
	}
	defer s.sessions.close()

	own := s.sessions.shared
	own.user = own.config.User()
	own.config.Name = "klamm-mcp"

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	origin := (&http.Request{RemoteAddr: "stdin", Header: http.Header{}}).WithContext(ctx)
	err = s.newMCPServer().Run(context.WithValue(ctx, callerKey{}, caller{own, origin}), newPipeTransport(ctx, in, out))
	if ctx.Err() != nil || errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// newMCPHandler serves mcpPath. It keeps no state between requests, so each has its own credentials, and any console behind a
// load balancer can answer it.
func (s *site) newMCPHandler() http.Handler {
	server := s.newMCPServer()
	protocol := mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server }, &mcp.StreamableHTTPOptions{
		Stateless:           true,
		JSONResponse:        true,
		MaxRequestBodyBytes: maxCallBytes,
		// The listeners check the Host header where there are no logins. The library's check would also refuse a local proxy.
		DisableLocalhostProtection: true,
	})

	return sameOrigin(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")

		found, err := s.admitAssistant(r)
		if err != nil && failure.From(err).Code == failure.CodeAuth {
			w.Header().Set("WWW-Authenticate", `Bearer realm="klamm"`) // with Basic, a browser would ask, and keep the password
			_ = writeJSON(w, nil, http.StatusUnauthorized, problemOf(err))
			return
		}
		if err != nil {
			writeError(w, err)
			return
		}
		if found != s.sessions.shared {
			defer found.disconnect()
		}

		protocol.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, caller{found, r})))
	}))
}

// admitAssistant returns a session for one request. It goes only by the Authorization header, because a cookie would let a page
// act for the user.
func (s *site) admitAssistant(r *http.Request) (*session, error) {
	if !s.requiresLogin() {
		return s.sessions.shared, nil
	}

	fresh := &session{method: byToken, authorization: r.Header.Get("Authorization")}
	if user, _, isBasic := r.BasicAuth(); isBasic {
		fresh.method, fresh.user = byPassword, user
	}
	if strings.TrimSpace(fresh.authorization) == "" {
		return nil, &failure.Error{
			Code: failure.CodeAuth,
			What: "the request has no credentials",
			Try:  "an Authorization header with a user's name and password, or with a token; or klamm mcp with a profile",
		}
	}

	ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
	defer cancel()

	q := &request{ctx: ctx, console: s, http: r}
	if err := q.admit(fresh); err != nil {
		return nil, q.concludeLogin(fresh, err)
	}
	return fresh, nil
}
