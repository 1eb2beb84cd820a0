package commitlog

// upgrade converts a directory of release 0.2: every log gets the file that marks
// its start. Then meta.properties makes older versions refuse the directory, before anything
// is written that they would not understand.
func (d *Dir) upgrade() error {
	var made []*Log
	for _, id := range d.Found() {
		l := d.found[id.Dir()]
		if l == nil {
			u, err := d.journal.Unit(id.Dir())
			if err != nil {
				return err
			}
			if u == nil { // not a partition of ours
				continue
			}
			l = d.newLog(u.ID)
			l.adopt(u)
		}
		if l.store.made {
			if err := l.dir().putMark(l.store.start, 0); err != nil {
				return err
			}
			made = append(made, l)
		}
	}
	if err := d.fs.SyncAll(d.path); err != nil {
		for _, l := range made { // where there is no syncfs
			if err := d.fs.SyncDir(l.path("")); err != nil {
				return err
			}
		}
	}
	if err := writeMeta(d.fs, d.path, d.meta); err != nil {
		return err
	}
	d.opt.Logger.Info("log directory upgraded; older versions of Klamm can no longer open it",
		"event", "log_dir_upgraded", "directory", d.path, "from_format", d.meta.format, "to_format", metaFormat)
	d.meta.format = metaFormat
	return nil
}
