package cluster

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/nodes"
	"github.com/klamm/klamm/internal/client/settings"
)

// loggerRow is a logger of a broker.
type loggerRow struct {
	Node   int32  `json:"node_id"`
	Logger string `json:"logger"`
	Level  string `json:"level"`
}

// loggerStep is the change of a logger of a broker.
type loggerStep struct {
	Node   int32   `json:"node_id"`
	Logger string  `json:"logger"`
	Old    *string `json:"old"`
	New    *string `json:"new"` // null if the logger now inherits its level
}

// logLevel returns klamm node log-level.
func logLevel(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "log-level [ID] [LOGGER... | LOGGER=LEVEL...]", Short: "Show or change the log levels of brokers",
		Example: "  klamm node log-level                         # all brokers\n  klamm node log-level 1 server=DEBUG\n  klamm node log-level 1 server=               # inherit the level of root again\n  klamm node log-level root=WARN --dry-run",
	}
	form := app.OutputFlag(c)
	dry := app.DryRunFlag(c)
	c.ValidArgsFunction = completeLoggers(a)
	c.RunE = func(c *cobra.Command, args []string) error {
		only := int32(-1)
		if len(args) > 0 {
			if n, err := strconv.ParseInt(args[0], 10, 32); err == nil {
				if n < 0 {
					return app.Usage(c, "%d is not a node id", n)
				}
				only, args = int32(n), args[1:]
			}
		}
		loggers, changes, err := parseLevels(c, args)
		if err != nil {
			return err
		}
		if len(changes) == 0 && *dry {
			return app.Usage(c, "--dry-run needs LOGGER=LEVEL")
		}
		return app.RunWith(a, c, health.Describe, false, func(ctx context.Context, cl *client.Client, s *health.Cluster) error {
			ids := s.Active()
			if only >= 0 {
				if !slices.Contains(ids, only) {
					return nodes.Missing(only)
				}
				ids = []int32{only}
			}
			got := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeBrokerLogger, Names: humanize.IDTexts(ids)})
			if len(changes) > 0 {
				return setLevels(ctx, a, form, cl, got, ids, changes, *dry)
			}
			return showLevels(a, form, got, ids, loggers)
		})
	}
	return c
}

// levels returns the log levels, from the most detailed to the least.
func levels() []string { return []string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"} }

// parseLevels parses the loggers to show or the changes to make.
func parseLevels(c *cobra.Command, args []string) (loggers []string, changes []settings.Change, err error) {
	for _, arg := range args {
		logger, level, isChange := strings.Cut(arg, "=")
		switch {
		case logger == "":
			return nil, nil, app.Usage(c, "%s: expected LOGGER=LEVEL", arg)
		case !isChange:
			loggers = append(loggers, logger)
		case level == "":
			changes = append(changes, settings.Change{Key: logger, Op: kmsg.IncrementalAlterConfigOpDelete})
		default:
			level = strings.ToUpper(level)
			if !slices.Contains(levels(), level) {
				return nil, nil, app.Usage(c, "%s: the levels are %s", arg, strings.Join(levels(), ", "))
			}
			changes = append(changes, settings.Change{Key: logger, Op: kmsg.IncrementalAlterConfigOpSet, Value: &level})
		}
	}
	if len(loggers) > 0 && len(changes) > 0 {
		return nil, nil, app.Usage(c, "%s: loggers to show and changes cannot be combined", loggers[0])
	}
	return loggers, changes, nil
}

// find returns the logger with this name, or the only one whose name ends with it: server means klamm.server.
func find(of *settings.Resource, logger string) (settings.Row, bool) {
	if row, there := of.Row(logger); there {
		return row, true
	}
	var found []settings.Row
	for _, row := range of.Rows {
		if strings.HasSuffix(row.Key, "."+logger) {
			found = append(found, row)
		}
	}
	if len(found) != 1 {
		return settings.Row{}, false
	}
	return found[0], true
}

// missingLogger returns the failure for an unknown logger, which suggests the most similar one.
func missingLogger(of *settings.Resource, logger string) *failure.Error {
	var known []string
	for _, row := range of.Rows {
		known = append(known, row.Key)
		if i := strings.LastIndexByte(row.Key, '.'); i >= 0 {
			known = append(known, row.Key[i+1:])
		}
	}
	return failure.Missing("logger", logger, "klamm node log-level "+of.Name, known)
}

// showLevels prints the loggers.
func showLevels(a *app.App, form *app.Form, got map[string]*settings.Resource, ids []int32, loggers []string) error {
	var rows []loggerRow
	var fails []*failure.Error
	for _, id := range ids {
		of := got[strconv.Itoa(int(id))]
		if f := of.Failure("could not read the loggers of node %d", id); f != nil {
			fails = append(fails, f)
			continue
		}
		shown := of.Rows
		if len(loggers) > 0 {
			shown = nil
		}
		for _, logger := range loggers {
			row, there := find(of, logger)
			if !there {
				fails = append(fails, missingLogger(of, logger))
				continue
			}
			shown = append(shown, row)
		}
		for _, row := range shown {
			rows = append(rows, loggerRow{id, row.Key, of.Value(row.Key)})
		}
	}
	return app.PrintFound(a, form, app.List[loggerRow]{
		Items:   rows,
		ID:      func(r loggerRow) string { return r.Logger },
		Columns: []app.Column[loggerRow]{{Name: "node_id"}, {Name: "logger"}, {Name: "level"}},
	}, fails, "the brokers have no loggers that can be changed")
}

// setLevels changes the loggers of every broker. On each broker, either all changes are made or none.
func setLevels(ctx context.Context, a *app.App, form *app.Form, cl *client.Client, got map[string]*settings.Resource, ids []int32, changes []settings.Change, dry bool) error {
	var fails []*failure.Error
	var steps []loggerStep
	done := 0
	for _, id := range ids {
		of := got[strconv.Itoa(int(id))]
		f := of.Failure("could not read the loggers of node %d", id)
		own, plan := slices.Clone(changes), []loggerStep(nil)
		for i := range own {
			row, there := find(of, own[i].Key)
			if f == nil && !there {
				f = missingLogger(of, own[i].Key)
			}
			own[i].Key = row.Key
			plan = append(plan, loggerStep{id, row.Key, row.Value, own[i].Value})
		}
		if f == nil {
			// A logger can have different names on different brokers, so each broker gets its own request.
			f = settings.Alter(ctx, cl, kmsg.ConfigResourceTypeBrokerLogger, humanize.IDTexts([]int32{id}), own, dry)[0].Failure("could not change the loggers of node %d", id)
		}
		if f != nil {
			fails = append(fails, f)
			continue
		}
		done++
		steps = append(steps, plan...)
	}
	if !form.Human() {
		return cmp.Or(app.PrintList(a, form, app.List[loggerStep]{
			Items:   steps,
			ID:      func(s loggerStep) string { return s.Logger },
			Columns: []app.Column[loggerStep]{{Name: "node_id"}, {Name: "logger"}, {Name: "old"}, {Name: "new"}},
		}), app.Partly(a, done, fails))
	}
	verb := app.Verb(dry, "set", "would set")
	for _, s := range steps {
		to := "inherited"
		if s.New != nil {
			to = *s.New
		}
		a.Say("%s logger %s of node %d: %s -> %s", verb, s.Logger, s.Node, settings.ValueText(s.Old, false), to)
	}
	return app.Partly(a, done, fails)
}

// completeLoggers completes the id of a node, then LOGGER= and its levels.
func completeLoggers(a *app.App) app.Completion {
	nodes := a.CompleteNodes()
	return func(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return nodes(c, args, begun)
		}
		if logger, _, ok := strings.Cut(begun, "="); ok {
			var words []string
			for _, l := range levels() {
				if w := logger + "=" + l; strings.HasPrefix(w, begun) {
					words = append(words, w)
				}
			}
			return words, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := context.WithTimeout(context.Background(), health.BrokerTimeout)
		defer cancel()
		cl, err := a.Client(ctx, c)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer cl.Close()
		var words []string
		for _, of := range settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeBrokerLogger, Names: args[:1]}) {
			for _, row := range of.Rows {
				for _, name := range []string{row.Key, row.Key[strings.LastIndexByte(row.Key, '.')+1:]} {
					if w := name + "="; strings.HasPrefix(name, begun) && !slices.Contains(words, w) {
						words = append(words, w)
					}
				}
			}
		}
		return words, cobra.ShellCompDirectiveNoSpace | cobra.ShellCompDirectiveNoFileComp
	}
}
