package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/service/connect/install/maven"
)

// ErrNotInstalled is wrapped by the error for an unknown name.
var ErrNotInstalled = errors.New("not installed")

// Options are the optional arguments of Add.
type Options struct {
	// Repositories replace Maven Central; see maven.NewClient.
	Repositories []string
	// KafkaHome is an installation whose worker is used from now on.
	KafkaHome string
	// SHA256 is the sum that the file, or the main file of the coordinates, must have.
	SHA256 string
	// Name replaces the name that the source suggests.
	Name string
	// Into names an installed plugin that gets the sources as its own libraries.
	Into string
	// Exclude lists dependencies to leave out, as GROUP or GROUP:ARTIFACT. Either part may be "*".
	Exclude []string
	// DryRun fetches and checks the sources, but not the worker, and changes nothing.
	DryRun bool
	// Progress is called before each slow step.
	Progress func(format string, args ...any)

	pins string // replaces workerSums in tests
	sets []Set  // replaces Sets in tests
}

// Change is one thing that Add has installed. Apache's worker has the name WorkerName.
type Change struct {
	Added    Plugin
	Replaced *Plugin
	// Unchanged means that Added is a set that was installed already.
	Unchanged bool
	// Overlaps names other plugins that have one of its connectors.
	Overlaps []string
	// Warnings are those of Index.Warnings, for all its connectors.
	Warnings []string
}

// installer is one call of Add.
type installer struct {
	Options
	tx        *transaction
	client    *maven.Client
	installed []Plugin
	changes   []Change
}

// Add installs sets, files or Maven coordinates, and Apache's worker if it is missing. It installs all of them or
// nothing. Each replaces what has its name.
func (h Home) Add(ctx context.Context, sources []string, o Options) ([]Change, error) {
	client, err := maven.NewClient(o.Repositories)
	if err != nil {
		return nil, err
	}
	o.pins = cmp.Or(o.pins, workerSums)
	if o.sets == nil {
		o.sets = Sets()
	}
	if o.Progress == nil {
		o.Progress = func(string, ...any) {}
	}

	begin := h.begin
	if o.DryRun {
		begin = h.beginDryRun
	}
	tx, err := begin(ctx)
	if err != nil {
		return nil, err
	}
	defer tx.close()

	in := &installer{Options: o, tx: tx, client: client}
	if err := in.stageAll(ctx, sources); err != nil {
		return nil, err
	}
	if o.DryRun {
		return in.changes, nil
	}
	return in.changes, tx.commit()
}

// Remove removes plugins with their own libraries, other libraries, or the worker. It removes all of them or nothing.
func (h Home) Remove(ctx context.Context, ids ...string) error {
	if _, err := h.Folders(ids...); err != nil { // before the home is created
		return err
	}
	tx, err := h.begin(ctx)
	if err != nil {
		return err
	}
	defer tx.close()

	folders, err := h.Folders(ids...)
	if err != nil {
		return err
	}
	for _, folder := range folders {
		tx.remove(folder)
	}
	return tx.commit()
}

// Folders returns the folders that Remove would delete, relative to Dir. It also takes the coordinates that were added.
func (h Home) Folders(ids ...string) (folders []string, err error) {
	installed, err := h.Installed()
	if err != nil {
		return nil, err
	}

	for _, id := range ids {
		i := slices.IndexFunc(installed, func(p Plugin) bool { return p.ID() == id || p.Source == id && p.Into == "" })
		switch {
		case i >= 0:
			folders = append(folders, installed[i].dir())
		case id == WorkerName && !isMissing(h.path(WorkerName, recordFile)):
			folders = append(folders, WorkerName)
		default:
			return nil, h.notInstalled(id, installed)
		}
	}
	return folders, nil
}

func (h Home) notInstalled(id string, installed []Plugin) error {
	var ids []string
	for _, p := range installed {
		ids = append(ids, p.ID())
	}
	has := cmp.Or(strings.Join(ids, ", "), "no plugins")
	return fmt.Errorf("%q is %w in %s, which has %s", id, ErrNotInstalled, h.Dir, has)
}

func (in *installer) stageAll(ctx context.Context, sources []string) (err error) {
	if in.installed, err = in.tx.home.Installed(); err != nil {
		return err
	}
	if in.Into != "" {
		i := slices.IndexFunc(in.installed, func(p Plugin) bool { return p.ID() == in.Into })
		if i < 0 {
			return in.tx.home.notInstalled(in.Into, in.installed)
		}
		if info, err := os.Lstat(in.tx.home.path(pluginsDir, in.Into)); err != nil || !info.IsDir() {
			return fmt.Errorf("%s is not the folder of a plugin, so nothing can be added to it", in.Into)
		}
	}

	for _, source := range sources {
		if err := in.stage(ctx, source); err != nil {
			return err
		}
	}
	return cmp.Or(in.stageWorker(ctx), ctx.Err())
}

func (in *installer) stage(ctx context.Context, source string) error {
	if s, ok := in.findSet(source); ok {
		return in.stageSet(ctx, s)
	}

	folder, err := in.tx.newFolder()
	if err != nil {
		return err
	}
	p, err := in.fetch(ctx, source, folder)
	if err != nil {
		return err
	}
	return in.stageFolder(source, p, folder)
}

// stageFolder checks what was fetched, and plans to move it into place.
func (in *installer) stageFolder(source string, p Plugin, folder string) error {
	p.Name = cmp.Or(in.Name, p.Name)
	p.Into = in.Into
	if !regexp.MustCompile(`^\w[\w.+-]{0,127}$`).MatchString(p.Name) || p.Name == WorkerName {
		return fmt.Errorf("%q cannot be the name of a plugin; choose one of letters and digits with --name", p.Name)
	}
	if slices.ContainsFunc(in.changes, func(c Change) bool { return strings.EqualFold(c.Added.Name, p.Name) }) {
		return fmt.Errorf("two arguments have the name %s; add one of them separately, with --name", p.Name)
	}

	x := newIndex()
	x.addPlugin(locate(folder))
	if err := classify(&p, x, folder); err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}

	change := Change{Added: p, Warnings: in.warnings(p, x)}
	for _, old := range in.installed {
		if old.ID() == p.ID() {
			change.Replaced = &old
		} else if shareConnector(old, p) {
			change.Overlaps = append(change.Overlaps, old.ID())
		}
	}
	if change.Replaced != nil {
		if err := in.replace(*change.Replaced, p, folder); err != nil {
			return err
		}
	}
	in.changes = append(in.changes, change)
	return in.tx.put(p.dir(), folder, p)
}

// replace checks that next is another version of old, and gives it the libraries that were added to old.
func (in *installer) replace(old, next Plugin, folder string) error {
	before, errBefore := maven.ParseArtifact(old.Source)
	after, errAfter := maven.ParseArtifact(next.Source)
	otherGroup := errBefore == nil && errAfter == nil && before.Group != after.Group
	otherSet := strings.HasPrefix(next.Source, setPrefix) && old.Source != next.Source

	if old.Library != next.Library || !shareConnector(old, next) && (otherGroup || otherSet || len(old.Connectors) > 0) {
		return fmt.Errorf("%s is not a version of %s, which has the name %s; remove that first, or use --name",
			next.Source, old.Source, old.ID())
	}

	added := in.tx.home.path(old.dir(), addedDir)
	if isMissing(added) {
		return nil
	}
	return os.CopyFS(filepath.Join(folder, addedDir), os.DirFS(added))
}

// warnings compares a plugin with the worker that will run it.
func (in *installer) warnings(p Plugin, x *Index) (warnings []string) {
	if len(x.outdated) == 0 {
		return nil
	}

	jars, _ := in.tx.home.Worker() // stageWorker reports errors
	if in.KafkaHome != "" {
		jars, _ = WorkerIn(in.KafkaHome)
	}
	x.addClassPath(jars)

	for _, class := range p.Connectors {
		warnings = union(warnings, x.Warnings(class))
	}
	return warnings
}

// classify decides by the index of a folder whether that is a plugin or a library.
func classify(p *Plugin, x *Index, folder string) error {
	if len(x.errs) > 0 {
		return errors.New(strings.ReplaceAll(x.errs[0].Error(), folder+string(filepath.Separator), ""))
	}
	if len(x.hashes) == 0 {
		return errors.New("it has no Java classes; use the packaged plugin, not its sources or documentation")
	}

	p.Library = p.Into != "" || !slices.ContainsFunc(x.classes, func(c Class) bool { return c.Kind != Driver })
	for _, c := range x.classes {
		if (c.Kind == Source || c.Kind == Sink) && !isKafkas(c.Name) {
			p.Connectors = append(p.Connectors, c.Name)
		}
	}
	return nil
}

func shareConnector(a, b Plugin) bool {
	return slices.ContainsFunc(a.Connectors, func(class string) bool { return slices.Contains(b.Connectors, class) })
}
