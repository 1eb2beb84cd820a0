// Package app holds what klamm's commands share: input and output, global flags, the connection to a cluster, output
// formats, confirmation, and failures.
package app

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/process/version"
)

// Version is this release of klamm.
const Version = version.Current

// The exit codes of every command.
const (
	ExitOK        = 0
	ExitFailed    = 1
	ExitUsage     = 2
	ExitNotFound  = 3
	ExitRefused   = 4 // refused, or needs confirmation
	ExitTimeout   = 5
	ExitUnhealthy = 6 // the command found a problem in what it examined
	ExitPartly    = 7 // the command succeeded for some of its arguments only
	ExitNoValue   = 8 // a key is missing or deleted
)

// App is one run of the program. In, Out, Err and Env must be set; the other fields are optional. Data goes to Out,
// messages to Err.
type App struct {
	In       io.Reader
	Out, Err io.Writer
	// Env returns an environment variable, "" if it is not set.
	Env func(string) string
	// Environ is the whole environment as NAME=value, for nodes that read their configuration from it.
	Environ []string
	// Now is the clock for relative times. Nil means time.Now.
	Now func() time.Time
	// Terminal reports whether In and Err are a terminal. Tests set it; nil means that In and Err are asked.
	Terminal func() bool
	// Listens reports whether something accepts connections at an address. Tests set it; nil means that App connects.
	Listens func(addr string) bool
	// Dial replaces the network for connections to brokers. Tests set it.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Connectors are the connectors that a custom binary adds to the built-in ones.
	Connectors []connect.Connector

	brokers    string // --brokers
	profile    string // --profile
	registry   string // --registry
	properties []string
	timeout    timeoutFlag
	quiet      bool
	verbose    bool
	noColor    bool

	fallback      *target           // set by SetDefaultBroker
	moreBrokers   string            // set by SetConnection
	more          map[string]string // set by SetConnection
	found         *target           // the cached result of target
	loginOptional bool              // see DoWithoutLogin
}

// New returns an App that uses the environment of this process.
func New(stdin io.Reader, stdout, stderr io.Writer) *App {
	return &App{In: stdin, Out: stdout, Err: stderr, Env: os.Getenv, Environ: os.Environ()}
}

// Flags adds the global flags to root.
func (a *App) Flags(root *cobra.Command) {
	f := root.PersistentFlags()
	f.StringVarP(&a.brokers, "brokers", "b", "", "brokers to connect to, as host:port,... (env KLAMM_BROKERS; default localhost:9092)")
	f.StringVar(&a.brokers, "bootstrap-server", "", "the same as --brokers")
	f.Lookup("bootstrap-server").Hidden = true
	f.StringVar(&a.profile, "profile", "", "profile to connect with (env KLAMM_PROFILE); see klamm profile")
	f.StringArrayVarP(&a.properties, "property", "X", nil, "client property as key=value, named as in librdkafka or Java (repeatable)")
	f.VarP(&a.timeout, "timeout", "", "give up after this time")
	f.BoolVarP(&a.quiet, "quiet", "q", false, "suppress messages on standard error")
	f.BoolVarP(&a.verbose, "verbose", "v", false, "show which brokers are used, and why")
	f.BoolP("help", "h", false, "show help")
	f.BoolVar(&a.noColor, "no-color", false, "disable colours (env NO_COLOR)")
}

// Say prints a message to standard error, unless -q was given.
func (a *App) Say(format string, args ...any) {
	if !a.quiet {
		fmt.Fprintf(withFilter(a.Err), format+"\n", args...)
	}
}

// Warn writes a warning to standard error, even with -q. Use it for what a script's author must not miss.
func (a *App) Warn(warnings ...string) {
	for _, warning := range warnings {
		fmt.Fprintln(a.Err, "warning:", text.Visible(warning))
	}
}

// ReadAnswer reads the line that a person types after a question, without the spaces around it. It is empty if there is none.
func (a *App) ReadAnswer() string {
	line, _ := text.NewLines(a.In, text.MaxSecret).Next()
	return strings.TrimSpace(string(line))
}

// Quiet reports whether -q was given.
func (a *App) Quiet() bool { return a.quiet }

// Time returns the current time.
func (a *App) Time() time.Time {
	if a.Now != nil {
		return a.Now()
	}
	return time.Now()
}

// Timeout returns the value of --timeout, 30 s by default.
func (a *App) Timeout() time.Duration { return a.timeout.duration() }

// TimeoutSet reports whether --timeout was given, for commands that otherwise have no limit.
func (a *App) TimeoutSet() bool { return a.timeout != 0 }

// Interactive reports whether a person can be asked: standard input and standard error are a terminal.
func (a *App) Interactive() bool {
	if a.Terminal != nil {
		return a.Terminal()
	}
	return IsTerminal(a.In) && IsTerminal(a.Err)
}

// Talking reports whether progress may be shown: standard error is a terminal, and -q was not given.
func (a *App) Talking() bool {
	if a.quiet {
		return false
	}
	if a.Terminal != nil {
		return a.Terminal()
	}
	return IsTerminal(a.Err)
}

// Pretty reports whether standard output is a terminal.
func (a *App) Pretty() bool { return IsTerminal(a.Out) }

// Colour reports whether output to w may have colours: w is a terminal, and neither NO_COLOR nor --no-color is set.
func (a *App) Colour(w io.Writer) bool {
	return !a.noColor && a.Env("NO_COLOR") == "" && a.Env("TERM") != "dumb" && IsTerminal(w)
}

// Paint returns s in a colour (red, yellow, green, blue or bold) if output to w may have colours, otherwise s.
func (a *App) Paint(w io.Writer, colour, s string) string {
	code, ok := map[string]string{"red": "31", "green": "32", "yellow": "33", "blue": "34", "bold": "1"}[colour]
	if !ok || !a.Colour(w) {
		return s
	}
	return control(w, "\x1b["+code+"m") + s + control(w, "\x1b[0m")
}

// IsTerminal reports whether a reader or writer is a terminal.
func IsTerminal(f any) bool {
	at, ok := file(f)
	if !ok {
		return false
	}
	st, err := at.Stat()
	if err != nil || st.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err != nil || !os.SameFile(st, null)
}

// Other returns an App for a second cluster, named by its brokers, a profile, or both. The properties of -X apply to it
// too, unless it has a profile. It shares a's input and output.
func (a *App) Other(brokers, profile string) *App {
	other := *a
	other.brokers, other.moreBrokers, other.found = brokers, "", nil
	if profile != "" {
		other.profile, other.properties, other.more = profile, nil, nil
	}
	return &other
}
